import type { Command } from 'commander';
import { LEVEL_MAX } from '../../core/namespace/level.ts';
import { printJson, write } from '../../text/output.ts';
import { json } from './common.ts';

export function addVersion(root: Command, version: string): void {
  root
    .command('version')
    .description('print the version of this program')
    .addOption(json())
    .action(async (flags) => {
      const { versions, platform, arch } = process;
      if (flags.json === true) {
        printJson({ version, levelMax: LEVEL_MAX, node: versions.node, platform, arch });
      } else await write(`${version}\n`);
    });
}
