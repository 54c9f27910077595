import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { build } from 'esbuild';
import { archiveInRoot, type Box, cached, inRepository, setting } from './box.ts';

/** A Kubernetes of one node, with the images that the manual names. The chart is in /root. */
export async function startKubernetes(box: Box): Promise<void> {
  assert.ok(
    existsSync('/sys/fs/cgroup/memory'),
    'the box gives a kubelet its controllers only with cgroup v1',
  );
  const outfile = inRepository('dist/test/containers/sidecar.cjs');
  await build({
    entryPoints: [inRepository('test/containers/sidecar.ts')],
    outfile,
    bundle: true,
    platform: 'node',
  });
  await box.start('containers', {
    ...archiveInRoot(),
    '/opt/kube': setting('RINGFS_KUBERNETES'),
    '/opt/bare': cached('bare'),
    '/opt/snapshotter': cached('snapshotter'),
    '/opt/sidecar.cjs': outfile,
    '/opt/kubernetes.sh': inRepository('test/containers/kubernetes.sh'),
    '/root/docs': inRepository('docs'),
    '/root/packaging': inRepository('packaging'),
  });
  await box.run('bash /opt/kubernetes.sh boot');
}
