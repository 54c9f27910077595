export { isConflictName } from '../base/conflict-name.ts';
