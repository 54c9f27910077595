import { realpath } from 'node:fs/promises';
import path from 'node:path';
import { findMount, isRingfs } from '../../../mount/mount-point.ts';
import type * as csi from '../../gen/ringfs/kubernetes/csi.ts';
import type { UnaryHandlers } from '../../io/grpc/local-server.ts';
import { fullness } from '../fullness.ts';
import { digest, isStatic, LOCK_FILE, STATIC_LOCKS } from '../layout.ts';
import { BindMounts } from '../node/bind-mounts.ts';
import type { NodeMount } from '../node/node-mount.ts';
import type { VolumeLocks } from '../node/volume-locks.ts';
import { asVolumeError, invalid, VolumeError } from '../volume-error.ts';
import { featuresOf } from './identity.ts';
import { parseAccess, required } from './requests.ts';
import { UnderWay } from './under-way.ts';

const FEATURES = { statistics: 2, condition: 4, singlePod: 5, mountGroup: 6, health: 7 };
const UNIT = { bytes: 1, inodes: 2 };
const SEVERITY = { degraded: 1, inaccessible: 2 };
/** setgid, and all rights for the group. */
const GROUP_BITS = 0o2070;

/** Called when a volume cannot be taken from its pod. */
type OnHeld = (target: string, reason: string) => void;

interface NodeOptions {
  readonly nodeId: string;
  /** The directory of the tree that has the volumes. */
  readonly root: string;
}

interface Examination {
  readonly amounts: csi.Amount[];
  readonly findings: csi.Finding[];
}

const amount = (unit: number, all: number, free: number): csi.Amount => ({
  unit,
  all,
  free,
  taken: all - free,
});

/** The path as the mount table has it. The last name is not accessed: it may be a dead mount. */
async function resolved(target: string): Promise<string> {
  if (!path.isAbsolute(required('target_path', target))) throw invalid(`${target} is no absolute path`);
  const parent = path.dirname(target);
  return path.join(await realpath(parent).catch(() => parent), path.basename(target));
}

/** Only the top directory changes, so the start of a pod does not depend on the number of files. */
async function giveToGroup(mount: NodeMount, directory: string, gid: number): Promise<void> {
  const [oldGid, mode = ''] = (await mount.run('stat', ['-c', '%g %a'], directory)).split(' ');
  if (Number(oldGid) !== gid) await mount.run('chgrp', [`+${gid}`], directory);
  if ((Number.parseInt(mode, 8) & GROUP_BITS) !== GROUP_BITS) await mount.run('chmod', ['g+rwxs'], directory);
}

/** The calls of the kubelet. They need no key, because they only use the node's mount. */
export class CsiNode implements UnaryHandlers<csi.NodeService> {
  readonly #mount: NodeMount;
  readonly #binds: BindMounts;
  readonly #locks: VolumeLocks;
  readonly #nodeId: string;
  readonly #root: string;
  readonly #onHeld: OnHeld;
  readonly #underWay = new UnderWay();

  constructor(mount: NodeMount, locks: VolumeLocks, { nodeId, root }: NodeOptions, onHeld: OnHeld) {
    this.#onHeld = onHeld;
    this.#mount = mount;
    this.#binds = new BindMounts(mount);
    this.#locks = locks;
    this.#nodeId = nodeId;
    this.#root = root;
  }

  async nodeGetCapabilities(): Promise<csi.Features> {
    return featuresOf(FEATURES);
  }

  async nodeGetInfo(): Promise<csi.Reference> {
    return { id: this.#nodeId };
  }

  async nodePublishVolume(request: csi.Publication): Promise<csi.Nothing> {
    const id = required('volume_id', request.id);
    const { gid, isForOneNode, ...flags } = parseAccess(required('volume_capability', request.access));
    const ro = flags.ro || request.readOnly;
    const target = await resolved(request.target);
    await this.#underWay.alone(target, async () => {
      using _pin = await this.#mount.pinned();
      const source = await this.#mount.sourceOf(id);
      const isNew = (await findMount(target))?.device !== source.device;
      try {
        if (isNew && (flags.isExclusive || (isForOneNode && !ro))) {
          if (isStatic(id)) {
            await this.#mount.refusePlantedRoot();
            await this.#mount.refuseLinks(path.join(this.#root, STATIC_LOCKS));
          }
          await this.#locks.claim(target, { file: this.#lockFileOf(id), device: source.device });
        }
        if (gid !== undefined && !ro) await giveToGroup(this.#mount, source.directory, gid);
        const publish = (): Promise<void> => this.#binds.publish(source, target, { ...flags, ro });
        await (flags.isExclusive ? this.#underWay.alone(source.directory, publish) : publish());
      } catch (error) {
        if ((await findMount(target))?.device !== source.device) this.#locks.release(target);
        throw error;
      }
    });
    return {};
  }

  #lockFileOf(id: string): string {
    if (!isStatic(id)) return path.join(this.#mount.directoryOf(id), '..', LOCK_FILE);
    return path.join(this.#mount.directoryOf(this.#root), STATIC_LOCKS, digest(path.resolve(id), 40));
  }

  async nodeUnpublishVolume(request: csi.Published): Promise<csi.Nothing> {
    required('volume_id', request.id);
    const target = await resolved(request.target);
    await this.#underWay.alone(target, async () => {
      await this.#binds.unpublish(target).catch((error: unknown) => {
        this.#onHeld(target, asVolumeError(error).message);
        throw error;
      });
      // The next node finds all that was written.
      this.#locks.release(target);
    });
    return {};
  }

  async nodeGetVolumeStats({ id, target }: csi.Published): Promise<csi.Statistics> {
    const { amounts, findings } = await this.#examine(id, required('volume_path', target));
    return { amounts, condition: { isAbnormal: findings.length > 0, text: findings[0]?.text ?? 'ok' } };
  }

  async nodeGetVolumeHealth({ id, target }: csi.Published): Promise<csi.HealthEntry> {
    return { health: { id, findings: (await this.#examine(id, target || undefined)).findings } };
  }

  async #examine(id: string, target: string | undefined): Promise<Examination> {
    this.#mount.directoryOf(required('volume_id', id));
    const bound = target === undefined ? undefined : await findMount(await resolved(path.resolve(target)));
    if (target !== undefined && (bound === undefined || !isRingfs(bound))) {
      throw new VolumeError('NOT_FOUND', `no volume is published at ${target}`);
    }
    try {
      const { device, directory } = await this.#mount.sourceOf(id);
      if (bound === undefined || bound.device === device) return await this.#measure(directory);
      throw new VolumeError('UNAVAILABLE', 'the mount that this pod has was aborted', 'delete the pod');
    } catch (thrown) {
      const { code, message: text } = asVolumeError(thrown);
      if (code === 'NOT_FOUND' && bound === undefined) throw thrown;
      // The kubelet ignores an answer without amounts.
      const amounts = [amount(UNIT.bytes, 0, 0)];
      return { amounts, findings: [{ severity: SEVERITY.inaccessible, keyword: 'VolumeUnavailable', text }] };
    }
  }

  async #measure(directory: string): Promise<Examination> {
    const numbers = await this.#mount.run('stat', ['-f', '-c', '%S %b %a %c %d'], directory);
    const [bsize = 0, blocks = 0, bavail = 0, files = 0, ffree = 0] = numbers.split(' ').map(Number);
    const [space, inodes] = [
      amount(UNIT.bytes, blocks * bsize, bavail * bsize),
      amount(UNIT.inodes, files, ffree),
    ];
    const text = fullness({ bytes: space.all, usedBytes: space.taken, files, usedFiles: inodes.taken });
    const findings = text === undefined ? [] : [{ severity: SEVERITY.degraded, keyword: 'VolumeFull', text }];
    return { amounts: [space, inodes], findings };
  }
}
