import { FsError } from '../../../src/base/errno.ts';
import type { Random } from '../../../src/base/random.ts';
import { HARD_STATE_KEY } from '../../../src/server/meta/raft/log-codec.ts';
import type { Machine, Site } from './machine.ts';

const CUT_MS_MAX = 6_000;
const DISK_FAULT_MS_MAX = 8_000;

type Rate = 'cuts' | 'crashes' | 'transfers' | 'damages' | 'wipes' | 'oldDisks' | 'diskFaults';

/** Whether a majority stays sound without `machine`. Each store is spoiled once at a time. */
function maySpoil({ machines, options, world }: Site, machine: Machine): boolean {
  const sound = [...machines.values()].filter((other) => other !== machine && other.isSound);
  return (
    !world.healing && machine.drive.isUsed && (options.reckless === 1 || sound.length > machines.size / 2)
  );
}

function damage(site: Site, machine: Machine, random: Random): void {
  if (!maySpoil(site, machine) || !machine.isSound) return;
  const { drive } = machine;
  const note = (isDone: boolean, kind: NonNullable<typeof drive.damage>): void => {
    if (!isDone) return;
    site.world.trace(`${machine.id} has damage: ${kind}`);
    site.counts.damages += 1;
    drive.damage = kind;
  };
  const kinds = [
    () => machine.restart(random.below(2) === 0, () => note(drive.damageLog(), 'log')),
    () => machine.restart(false, () => note(drive.loseTable(), 'rows')),
    () =>
      machine.restart(false, () =>
        note(drive.loseRow(), site.options.readsAtStart === 1 ? 'rows' : 'silent'),
      ),
    () => note(drive.loseRow(), 'silent'),
  ];
  kinds[random.below(kinds.length)]!();
}

/** The worst moment to lose a log is just after a vote. */
export function damageVoter(site: Site, machine: Machine, random: Random): void {
  if (random.next() >= site.options.damagedVoters) return;
  site.world.queue.after(random.below(300), () => {
    if (!maySpoil(site, machine) || !machine.isSound) return;
    machine.restart(false, () => {
      if (machine.drive.damageLog(HARD_STATE_KEY)) machine.drive.damage = 'log';
    });
  });
}

function cut({ world, machines, links }: Site, { id }: Machine, random: Random): void {
  const others = [...machines.keys()].filter((other) => other !== id);
  const peers = random.below(2) === 0 ? others : [others[random.below(others.length)]!];
  const pairs = peers.flatMap((peer) => [[id, peer] as const, [peer, id] as const]);
  world.trace(`${id} is cut off from ${peers.join(' ')}`);
  for (const [from, to] of pairs) links.network.cut(from, to);
  world.queue.after(random.below(CUT_MS_MAX), () => {
    for (const [from, to] of pairs) links.network.heal(from, to);
  });
}

function failDisk({ world, counts }: Site, { id, drive }: Machine, random: Random): void {
  const ms = random.below(DISK_FAULT_MS_MAX);
  const hangs = random.below(2) === 0;
  counts.diskFaults += 1;
  world.trace(`the disk of ${id} ${hangs ? 'hangs' : 'is read-only'} for ${ms} ms`);
  if (hangs) drive.disk.stalledUntilMs = world.nowMs + ms;
  else drive.memory.writeFailure = new FsError('EIO', 'read-only file system');
  world.queue.after(ms, () => {
    if (!hangs) drive.memory.writeFailure = undefined;
  });
}

export function breakThings(site: Site): void {
  const { world, options, counts } = site;
  const machines = [...site.machines.values()];
  const often = (rate: Rate, act: (machine: Machine, random: Random) => void): void => {
    const random = world.random(rate);
    const next = (): void => {
      world.queue.after((-Math.log(1 - random.next()) / options[rate]) * 1_000, () => {
        if (world.healing) return;
        act(machines[random.below(machines.length)]!, random);
        next();
      });
    };
    if (options[rate] > 0) next();
  };
  often('cuts', (machine, random) => cut(site, machine, random));
  often('crashes', (machine, random) => machine.restart(random.below(2) === 0));
  often('damages', (machine, random) => damage(site, machine, random));
  often('diskFaults', (machine, random) => failDisk(site, machine, random));
  often('transfers', ({ id }) => {
    const leader = machines.find(({ replica }) => replica?.isLeader() === true);
    leader?.replica?.changeMembers({ $case: 'transferTo', value: id }).catch(() => undefined);
  });
  often('wipes', (machine) => {
    if (!maySpoil(site, machine)) return;
    counts.wipes += 1;
    world.trace(`${machine.id} gets a new disk`);
    machine.restart(true, () => machine.swap());
  });
  often('oldDisks', (machine, random) => {
    const drive = machine.formerDrives[random.below(machine.formerDrives.length)];
    if (drive === undefined || !maySpoil(site, machine)) return;
    counts.oldDisks += 1;
    world.trace(`${machine.id} gets an old disk back`);
    machine.restart(true, () => machine.swap(drive));
  });
}
