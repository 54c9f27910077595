import { createClient } from '@redis/client';
import { inParallel, numbers } from '../../compare/async-files.ts';
import { connectToLeader } from '../../etcd.ts';
import { type Row, SECRET, type Turn } from '../row.ts';

const VALUE_BYTES = 100;
const CLIENTS = 50;
const PIPELINE_DEPTH = 16;
/** Keys for each of `--files`. */
const SHARE = 2;
const SET_NEW = `Redis: SET new keys, ${CLIENTS} clients`;

interface Connection {
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<string | null>;
  close(): void;
}

async function connect({ kind, system }: Turn): Promise<Connection> {
  if (kind === 'etcd') {
    const client = await connectToLeader(system.etcd!);
    return {
      set: (key, value) => client.put(Buffer.from(key), Buffer.from(value)),
      get: async (key) => (await client.get(Buffer.from(key)))?.toString() ?? null,
      close: () => client.close(),
    };
  }
  const client = createClient({ url: system.redis!, password: SECRET, socket: { reconnectStrategy: false } });
  // The calls fail with the same error.
  await client.on('error', () => undefined).connect();
  return {
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    close: () => client.destroy(),
  };
}

interface Calls {
  readonly clients: number;
  /** The calls that each client has under way. */
  readonly depth: number;
  /** Rows with the same label have the same keys. */
  readonly keys: string;
  /** Rows with the same label have the same values. */
  readonly values: string;
}

/** Sets all keys if `verb` is SET. Then reads and checks them, which is timed if it is GET. */
const calling =
  (verb: 'SET' | 'GET', { clients, depth, ...labels }: Calls): Row['run'] =>
  async (turn) => {
    const prefix = turn.set('flat', labels.keys).name;
    const values = [...turn.set('flat', labels.values).files.values()].map((content) =>
      content.toString('hex', 0, VALUE_BYTES / 2),
    );
    const connections = await Promise.all(numbers(clients).map(() => connect(turn)));
    const each = (lanes: number, call: (connection: Connection, i: number) => Promise<void>) =>
      inParallel(clients, numbers(clients), (at) => {
        const own = numbers(Math.ceil((values.length - at) / clients)).map((nth) => at + nth * clients);
        return inParallel(lanes, own, (i) => call(connections[at]!, i));
      });
    const set = async (connection: Connection, i: number): Promise<void> =>
      void (await connection.set(`${prefix}:${i}`, values[i]!));
    const check = async (connection: Connection, i: number): Promise<void> => {
      if ((await connection.get(`${prefix}:${i}`)) !== values[i]) {
        throw new Error(`key ${i} has the wrong value`);
      }
    };
    try {
      await turn.timed(() => each(depth, verb === 'SET' ? set : check));
      if (verb === 'SET') await each(PIPELINE_DEPTH, check);
    } finally {
      for (const connection of connections) connection.close();
    }
  };

const COMMON = { unit: 'keys', peers: ['etcd', 'redis'], uses: ['gateway'] } as const;

function setAndGet(words: string, calls: Calls, own: Pick<Row, 'share' | 'needs'>): Row[] {
  const name = `Redis: SET, ${words}`;
  return [
    { ...COMMON, ...own, name, run: calling('SET', calls) },
    { ...COMMON, ...own, name: `Redis: GET, ${words}`, needs: [name], run: calling('GET', calls) },
  ];
}

const MANY = { clients: CLIENTS, depth: 1, keys: 'keys' };
const OVER_OLD = { share: SHARE, needs: [SET_NEW] };

export const redisRows: readonly Row[] = [
  ...setAndGet('one client', { clients: 1, depth: 1, keys: 'serial', values: 'serial' }, { share: 0.2 }),
  { ...COMMON, name: SET_NEW, share: SHARE, run: calling('SET', { ...MANY, values: 'first' }) },
  ...setAndGet(`${CLIENTS} clients`, { ...MANY, values: 'second' }, OVER_OLD),
  ...setAndGet(
    `pipelines of ${PIPELINE_DEPTH} from ${CLIENTS} clients`,
    { ...MANY, depth: PIPELINE_DEPTH, values: 'third' },
    OVER_OLD,
  ),
];
