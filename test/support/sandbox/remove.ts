/** usage: remove.js SANDBOX...    For the sandboxes of test processes that were killed. */
import { removeSandbox } from './leftovers.ts';

for (const sandbox of process.argv.slice(2)) removeSandbox(sandbox);
