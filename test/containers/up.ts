/** Leaves a Kubernetes running, in which the manual can be followed by hand. */
import { Box } from './box.ts';
import { startKubernetes } from './start-kubernetes.ts';

await startKubernetes(new Box('trial'));
process.stdout.write(`ready: Kubernetes has the images of docs/start/kubernetes.md; begin at helm install
  a shell on its node:  bash test/containers/box.sh trial run bash
  to end it:            bash test/containers/box.sh trial stop
`);
