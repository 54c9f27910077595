import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';

const ROOT = path.resolve(import.meta.dirname, '../../../../..');
const text = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8');

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

/**
 * The integration test of the metrics compares docs/reference/metrics.md with what processes serve.
 */
it('the Grafana dashboard and the alerts use only metrics that exist', () => {
  const documented = new Set(
    [...text('docs/reference/metrics.md').matchAll(/^\| `(ringfs_\w+)` /gm)].map(([, name]) => name),
  );
  const { panels } = JSON.parse(text('docs/operate/grafana.json')) as { panels: readonly Panel[] };
  const used = panels.flatMap(({ title, targets = [] }) =>
    targets.flatMap(({ expr }) => (expr.match(/ringfs_\w+/g) ?? []).map((name) => ({ title, name }))),
  );
  assert.ok(used.length > 20);
  const alerts = text('packaging/helm/ringfs/files/alerts.yaml').match(/ringfs_\w+/g)!;
  used.push(...alerts.map((name) => ({ title: 'alerts.yaml', name })));
  for (const { title, name } of used) {
    assert.ok(documented.has(name) || documented.has(name.replace(/_bucket$/, '')), `${title}: ${name}`);
  }
});
