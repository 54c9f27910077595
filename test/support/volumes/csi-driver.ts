import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { detachTopmost, readMounts } from '../../../mount/mount-point.ts';
import {
  ControllerService,
  type NewVolume,
  NodeService,
  type Publication,
} from '../../../src/gen/ringfs/kubernetes/csi.ts';
import { ifReadable } from '../../../src/io/os/if-readable.ts';
import type { TestCluster } from '../processes/test-cluster.ts';
import { access, csiClient, newVolume } from './csi-client.ts';
import { DriverProcess } from './driver-process.ts';

/** The processes of the CSI driver, as the chart runs them on one node. */
export class CsiDriver {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'csi-'));
  readonly mountPoint = this.path('mnt');
  readonly controller = csiClient(ControllerService, this.path('c.sock'));
  readonly node = csiClient(NodeService, this.path('n.sock'));
  readonly controllerProcess: DriverProcess;
  readonly nodeProcess = new DriverProcess(
    'csi',
    'node',
    this.mountPoint,
    '--socket',
    this.path('n.sock'),
    '--node-id',
    'n1',
  );
  readonly keepers: DriverProcess[] = [];
  readonly #data: string;

  constructor({ data }: TestCluster) {
    this.#data = data;
    this.controllerProcess = new DriverProcess(
      'csi',
      'controller',
      '--data',
      data,
      '--socket',
      this.path('c.sock'),
    );
  }

  path(...names: string[]): string {
    return path.join(this.folder, ...names);
  }

  async start(): Promise<void> {
    await Promise.all([this.controllerProcess.start(), this.nodeProcess.start(), this.startKeeper()]);
  }

  /** Like a new pod of the mount. Resolves when its probe would say `state`. */
  startKeeper(state = /^ready$/m, ...args: string[]): Promise<DriverProcess> {
    const file = this.path(`state-${this.keepers.length}`);
    const keeper = new DriverProcess(
      'csi',
      'keeper',
      this.mountPoint,
      '--data',
      this.#data,
      '--state-file',
      file,
      ...args,
    );
    this.keepers.push(keeper);
    return keeper.start(() => state.test(ifReadable(() => readFileSync(file, 'utf8')) ?? ''));
  }

  /** Returns the handle. */
  async create(name: string, more: Partial<NewVolume> = {}): Promise<string> {
    return (await this.controller.createVolume(newVolume(name, more))).volume!.id;
  }

  /** Returns the target. */
  async publish(id: string, pod: string, more: Partial<Publication> = {}): Promise<string> {
    await this.node.nodePublishVolume({
      id,
      target: this.path(pod),
      access: access(),
      readOnly: false,
      ...more,
    });
    return this.path(pod);
  }

  async remove(): Promise<void> {
    await Promise.all([this.controllerProcess, this.nodeProcess, ...this.keepers].map((each) => each.stop()));
    for (const { mountPoint } of await readMounts()) {
      if (mountPoint.startsWith(`${this.folder}/`)) await detachTopmost(mountPoint);
    }
  }
}
