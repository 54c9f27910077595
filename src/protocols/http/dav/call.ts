import type { Tree } from '../../../client/files/tree.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import type { LockTable } from './locks/lock-table.ts';
import type { VacatedNames } from './vacated-names.ts';

/** A request of WebDAV, with the rights of its client and the state of the gateway. */
export interface Call {
  readonly request: HttpRequest;
  readonly context: GatewayContext;
  readonly tree: Tree;
  readonly ctx: OpContext;
  /** The name of the person. Empty on a gateway without logins. */
  readonly login: string;
  /** Whether the token of the request has been revoked by now. Throws EAGAIN. */
  readonly isRevoked: () => Promise<boolean>;
  /** The names of the gateway, from `--http-hosts`. */
  readonly hosts: readonly string[];
  readonly locks: LockTable;
  readonly vacated: VacatedNames;
}
