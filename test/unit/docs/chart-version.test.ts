import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { parse } from 'yaml';
import { VERSION } from '../../../src/base/version.ts';
import { REPOSITORY } from '../../support/releases/fixtures.ts';

it('the Helm chart and its page name the image of this release', () => {
  const { version, appVersion } = parse(
    readFileSync(`${REPOSITORY}/packaging/helm/ringfs/Chart.yaml`, 'utf8'),
  );
  assert.deepEqual([version, appVersion], [VERSION, VERSION]);
  assert.ok(readFileSync(`${REPOSITORY}/docs/start/kubernetes.md`, 'utf8').includes(`/ringfs:${VERSION}`));
});
