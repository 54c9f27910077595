import assert from 'node:assert/strict';
import { after, it } from 'node:test';
import { Box, inRepository } from './box.ts';

const box = new Box('rules');
after(() => box.stop());

it('promtool accepts the rules, and each alert fires only when it should', async () => {
  await box.start('containers', {
    '/root/packaging': inRepository('packaging'),
    '/root/test': inRepository('test'),
  });
  assert.match(
    await box.run('promtool check rules --lint-fatal packaging/helm/ringfs/files/alerts.yaml'),
    /SUCCESS/,
  );
  assert.match(await box.run('promtool test rules test/containers/alerts.test.yaml'), /SUCCESS/);
});
