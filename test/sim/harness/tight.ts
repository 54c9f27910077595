/** For `node --import`: the process runs with the limits of `tight-limits.ts`. */
import { register } from 'node:module';

register('./tight-limits.js', import.meta.url);
