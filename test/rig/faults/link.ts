import { sh } from '../commands.ts';

/** One end of a virtual cable. */
export interface Port {
  readonly namespace: string;
  readonly device: string;
}

/** The queue of a slow link holds this much. Further packets are dropped. */
const QUEUE = '200ms';
/** The kernel's default, GSO_MAX_SEGS. */
const SEGMENTS_MAX = 65_535;

const setLink = ({ namespace, device }: Port, ...settings: readonly (string | number)[]): Promise<string> =>
  sh('ip', '-n', namespace, 'link', 'set', device, ...settings.map(String));

const queueing = ({ namespace, device }: Port, action: string, ...rest: readonly string[]): Promise<string> =>
  sh('tc', '-n', namespace, 'qdisc', action, 'dev', device, 'root', ...rest);

/** The cable between a machine and the switch. Each fault returns a function that ends it. */
export class Link {
  readonly #ofMachine: Port;
  readonly #ofSwitch: Port;
  readonly #senders: readonly Port[];
  readonly #mtu: number;

  /** `senders` are the ports of all that have an address in the network. */
  constructor(ofMachine: Port, ofSwitch: Port, senders: readonly Port[], mtu: number) {
    this.#ofMachine = ofMachine;
    this.#ofSwitch = ofSwitch;
    this.#senders = senders;
    this.#mtu = mtu;
  }

  /** Limits both directions. */
  async slowDown(megabitsPerSecond: number): Promise<() => Promise<void>> {
    const ports = [this.#ofMachine, this.#ofSwitch];
    const bucket = ['tbf', 'rate', `${megabitsPerSecond}mbit`, 'burst', '32kb', 'latency', QUEUE];
    for (const port of ports) await queueing(port, 'add', ...bucket);
    return async () => {
      for (const port of ports) await queueing(port, 'del');
    };
  }

  /** The switch drops larger packets in both directions, and tells no sender. */
  async dropAbove(bytes: number): Promise<() => Promise<void>> {
    // The kernel lets a train of segments pass any MTU, so each segment must travel alone.
    for (const port of this.#senders) await setLink(port, 'gso_max_segs', 1);
    await setLink(this.#ofSwitch, 'mtu', bytes);
    return async () => {
      await setLink(this.#ofSwitch, 'mtu', this.#mtu);
      for (const port of this.#senders) await setLink(port, 'gso_max_segs', SEGMENTS_MAX);
    };
  }
}
