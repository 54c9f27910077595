import type { Command } from 'commander';
import { LEVEL_MAX } from '../../core/namespace/level.ts';
import { report } from '../../text/output.ts';
import { json } from './common.ts';

export function addVersion(root: Command, version: string): void {
  root
    .command('version')
    .description('print the version of this program')
    .addOption(json())
    .action((flags) => {
      const { versions, platform, arch } = process;
      report(flags, { version, levelMax: LEVEL_MAX, node: versions.node, platform, arch }, version);
    });
}
