import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { decideFuseblk } from '../../../../mount/devfuse/fuseblk.ts';
import {
  KERNEL_DIFFERENCES,
  kernelFindings,
  TRIED_KERNELS,
} from '../../../../src/cli/commands/doctor/kernel-checks.ts';
import { REPOSITORY } from '../../../support/releases/fixtures.ts';

function told(kernel: string, isRoot = true): string {
  const fuseblk = decideFuseblk({
    kernel,
    isRoot,
    inInitialNamespaces: true,
    inInitialUserNamespace: true,
    hasLoopDevices: true,
  });
  return kernelFindings(kernel, fuseblk)
    .map(({ state, what }) => `${state}: ${what}`)
    .join('\n');
}

describe('ringfs doctor on the kernel', () => {
  it('warns of each feature that came with a later series', () => {
    for (const [kernel, later] of [
      ['4.18.0-553.el8_10.x86_64', '5.10 5.13 6.1 6.6 6.16 6.18'],
      ['5.15.167.4-microsoft-standard-WSL2', '6.1 6.6 6.16 6.18'],
      ['6.1.0-61-amd64', '6.6 6.16 6.18'],
      ['6.12.100+deb12-amd64', '6.16 6.18'],
      ['6.18-rc1', ''],
      ['7.0.0', ''],
    ] as const) {
      assert.equal(
        told(kernel)
          .match(/(?<=^warning: before Linux )[\d.]+/gm)
          ?.join(' ') ?? '',
        later,
        kernel,
      );
    }
  });

  it('says whether the series was tried, and which type a mount gets', () => {
    assert.match(told('6.1.0-61-amd64'), /was tried on 6\.1\n.* is fuse\.ringfs, because /s);
    assert.match(told('6.19.2'), /was not tried on 6\.19.* is fuseblk\.ringfs, because /s);
    assert.match(told('6.19.2', false), /is fuse\.ringfs, because fuseblk needs root/);
    assert.match(told('custom'), /^warning: .* is unknown$/);
  });

  it('agrees with the manual', () => {
    const page = readFileSync(path.join(REPOSITORY, 'docs/reference/kernels.md'), 'utf8');
    assert.deepEqual(page.match(/(?<=^\| )\d+\.\d+/gm), TRIED_KERNELS);
    assert.deepEqual(
      page.match(/(?<=^\| before )\d+\.\d+/gm),
      KERNEL_DIFFERENCES.map(({ before }) => before),
    );
  });
});
