import type { Scenario } from '../scenario.ts';
import { allOff } from './all-off.ts';
import { changeBlockNodes } from './change-block-nodes.ts';
import { changeMetas } from './change-metas.ts';
import { clockJump } from './clock-jump.ts';
import { corruptVolume } from './corrupt-volume.ts';
import { damagedFiles } from './damaged-files.ts';
import { emptyMetaVolume } from './empty-meta-volume.ts';
import { FAILING_DISKS } from './failing-disks.ts';
import { FAILING_LINKS } from './failing-links.ts';
import { fullDisk } from './full-disk.ts';
import { fullMetadata } from './full-metadata.ts';
import { killBlockNodes } from './kill-block-nodes.ts';
import { killFMetas } from './kill-f-metas.ts';
import { killFollower } from './kill-follower.ts';
import { killLeader } from './kill-leader.ts';
import { killMount } from './kill-mount.ts';
import { killWorker } from './kill-worker.ts';
import { loseBlockVolume } from './lose-block-volume.ts';
import { loseBucket } from './lose-bucket.ts';
import { loseMetaVolume } from './lose-meta-volume.ts';
import { newAddresses } from './new-addresses.ts';
import { oldDiskImage } from './old-disk-image.ts';
import { oneWayPartition } from './one-way-partition.ts';
import { overload } from './overload.ts';
import { partitionLeader } from './partition-leader.ts';
import { partitionMount } from './partition-mount.ts';
import { partitionRing } from './partition-ring.ts';
import { pauseLeader } from './pause-leader.ts';
import { pauseMount } from './pause-mount.ts';
import { POWER_CUTS } from './power-cuts.ts';
import { rebuildFragments } from './rebuild-fragments.ts';
import { forcedRecovery, restoreDump } from './recoveries.ts';
import { rejoin } from './rejoin.ts';
import { rollingRestart } from './rolling-restart.ts';
import { rollingUpgrade } from './rolling-upgrade.ts';
import { slowNode } from './slow-node.ts';
import { upgradeFromRelease } from './upgrade-from-release.ts';

export const SCENARIOS: readonly Scenario[] = [
  killLeader,
  killFollower,
  killFMetas,
  killBlockNodes,
  partitionLeader,
  oneWayPartition,
  partitionMount,
  partitionRing,
  pauseLeader,
  slowNode,
  overload,
  fullDisk,
  fullMetadata,
  corruptVolume,
  clockJump,
  pauseMount,
  killMount,
  killWorker,
  rollingRestart,
  rollingUpgrade,
  upgradeFromRelease,
  changeMetas,
  changeBlockNodes,
  loseBlockVolume,
  rebuildFragments,
  loseBucket,
  loseMetaVolume,
  oldDiskImage,
  newAddresses,
  emptyMetaVolume,
  restoreDump,
  forcedRecovery,
  allOff,
  ...POWER_CUTS,
  ...FAILING_DISKS,
  ...FAILING_LINKS,
  rejoin,
  damagedFiles(),
];
