import { DiskUse } from '../../../src/gen/ringfs/v1/health.ts';
import type { WatchedReplica } from '../../../src/ports/cluster-health.ts';
import { WatchedDisk } from '../../../src/server/disks/watched-disk.ts';
import { HealthMonitor } from '../../../src/server/health/health-monitor.ts';
import { OwnHealth } from '../../../src/server/health/own-health.ts';
import { SimLogger, type SimProcess } from '../harness/world.ts';
import type { SimDisk } from './disk.ts';
import type { GrayWires } from './gray-wires.ts';

/** Starts the product's disk watch and health monitor in a simulated process. */
export function startMonitor(
  wires: GrayWires,
  server: { readonly id: string; readonly clusterId: string; readonly disk: SimDisk },
  process: SimProcess,
  replica: () => WatchedReplica | undefined,
): HealthMonitor {
  const base = { timers: process, logger: new SimLogger(process) };
  const watch = new WatchedDisk({ ...base, probe: server.disk.probe(process) }, `/${server.id}`);
  const own = new OwnHealth();
  own.add({ disks: () => [watch.health(DiskUse.METADATA)] });
  const monitor = new HealthMonitor(
    { ...base, own, replica, connector: wires.connector(process.name, process) },
    { id: server.id, clusterId: server.clusterId },
  );
  wires.network.listen(process.name, monitor.accept);
  watch.start();
  monitor.start();
  return monitor;
}
