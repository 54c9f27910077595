import { NAME_BYTES_MAX } from '../../base/limits.ts';
import type {
  BlockNodesRequest,
  BootstrapRequest,
  ChangeMembersRequest,
  CheckReplicaRequest,
  ClientsRequest,
  EvictRequest,
  GarbageRequest,
  InvitationsRequest,
  LinksRequest,
  ReadmitRequest,
  RedeemRequest,
  SessionsRequest,
  UpgradeRequest,
} from '../../gen/ringfs/v1/admin.ts';
import type { LinkedName } from '../../gen/ringfs/v1/namespace.ts';
import {
  BlockNodeMode,
  type ChangeCredentials,
  type ChangeRights,
  type ClientRights,
  type Credential,
  type SetVotersGoal,
} from '../../gen/ringfs/v1/namespace.ts';
import { GROUPS_MAX } from '../access/grant.ts';
import { LINK_LIFE_SEC_MAX, LINK_PATH_BYTES_MAX } from '../namespace/links.ts';
import {
  address,
  addressOrNone,
  clusterId,
  logIndex,
  nodeId,
  nothing,
  onBehalf,
  serverId,
} from './fields.ts';
import { fingerprint } from './keys.ts';
import { PATH_LENGTH_MAX } from './limits.ts';
import { admission } from './login.ts';
import {
  between,
  bytesUpTo,
  emptyOr,
  enumOf,
  free,
  judgedLater,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  textThat,
  textUpTo,
} from './rule.ts';

/**
 * Requests to the admin service of a server, from operators and from blank servers
 * (core/bootstrap).
 */

const INSTANCE_ID_LENGTH_MAX = 256;
const SEALED_KEY_BYTES_MAX = 128;

export const statusRequest = nothing;
export const upgradeRequest: Rule<UpgradeRequest> = message({ dryRun: free, force: free });
export const evictRequest: Rule<EvictRequest> = message({ session: free });
export const sessionsRequest: Rule<SessionsRequest> = message({ session: free, withItems: free });
export const garbageRequest: Rule<GarbageRequest> = message({
  release: free,
  dryRun: free,
  olderThanMs: free,
  historyMs: free,
  waitMs: free,
  resumes: free,
  resumesLeader: free,
  eraseGarbage: free,
  eraseFilesUpTo: free,
});

export const changeMembersRequest: Rule<ChangeMembersRequest> = message({
  change: optional(
    oneOf<NonNullable<ChangeMembersRequest['change']>>({
      add: message({ id: serverId, address, learner: free }),
      promote: serverId,
      remove: message({ id: serverId, force: free }),
      transferTo: serverId,
    }),
  ),
});

export const readmitRequest: Rule<ReadmitRequest> = message({
  id: serverId,
  clusterId,
  address: addressOrNone,
  newDisk: free,
});

export const checkReplicaRequest: Rule<CheckReplicaRequest> = message({ index: logIndex });

const nodeChange: Rule<BlockNodesRequest['change']> = optional(
  message({ id: nodeId, mode: enumOf(BlockNodeMode), force: free }),
);

export const blockNodesRequest: Rule<BlockNodesRequest> = message({
  change: nodeChange,
  trial: nodeChange,
  waitMs: optional(between(0, 60_000)),
});

const anId = textUpTo(64);
/** LOGIN_NAME_MAX of Linux. */
const ACCOUNT_LENGTH_MAX = 256;

// The state machine checks the key id, and the leader sets the time.
const credential: Rule<Credential> = message({
  keyId: anId,
  label: serverId,
  isToken: free,
  added: free,
  issuer: optional(fingerprint),
  holder: optional(anId),
  maker: optional(anId),
});

const rights = {
  readOnly: free,
  squash: optional(message({ uid: free, gid: free })),
  groups: optional(message({ all: listOf(free, GROUPS_MAX) })),
  account: optional(textUpTo(ACCOUNT_LENGTH_MAX)),
  rootSquash: free,
  mayPurge: free,
  // The leader finds the inode.
  subtree: optional(message({ ino: free, path: textUpTo(PATH_LENGTH_MAX) })),
};

const clientRights: Rule<ClientRights> = message({
  name: serverId,
  // The state machine checks the key.
  keyId: judgedLater,
  ...rights,
  home: optional(textUpTo(PATH_LENGTH_MAX)),
  groupsSource: optional(serverId),
  // The leader sets the time.
  added: free,
  // Only a recovery suspends a client.
  suspended: free,
  credentials: optional(message({ all: listOf(credential, 1) })),
  // The leader takes it from the stored client.
  directory: free,
});

const changeRights: Rule<ChangeRights> = message({
  seen: optional(clientRights),
  wanted: optional(clientRights),
  // The leader sets it.
  isManual: free,
});

export const clientsRequest: Rule<ClientsRequest> = message({
  checksPermissions: free,
  onBehalf,
  // The leader only compares these three with what it has.
  only: free,
  after: free,
  known: free,
  change: optional(
    oneOf<NonNullable<ClientsRequest['change']>>({
      add: clientRights,
      set: changeRights,
      follow: changeRights,
      revoke: serverId,
      resume: serverId,
      admit: admission,
      // The leader sets the time, and refuses most changes.
      person: message({ name: serverId, nowSec: free, revision: free, change: judgedLater }),
      credentials: message({
        name: serverId,
        change: optional(
          oneOf<NonNullable<ChangeCredentials['change']>>({
            add: credential,
            revoke: anId,
            leave: anId,
            note: message({ keyId: anId, issuer: fingerprint, holder: optional(anId) }),
          }),
        ),
      }),
    }),
  ),
});

const linkedName: Rule<LinkedName> = message({ parent: free, name: bytesUpTo(NAME_BYTES_MAX) });

export const linksRequest: Rule<LinksRequest> = message({
  login: onBehalf,
  ask: optional(
    oneOf<NonNullable<LinksRequest['ask']>>({
      add: message({
        id: anId,
        ino: free,
        isDirectory: free,
        path: bytesUpTo(LINK_PATH_BYTES_MAX),
        lifeSec: between(1, LINK_LIFE_SEC_MAX),
        issuer: optional(fingerprint),
        follows: optional(
          message({
            at: optional(linkedName),
            left: optional(
              message({
                name: optional(linkedName),
                time: optional(message({ sec: free, nsec: free })),
                taker: free,
              }),
            ),
            owner: free,
            makerUid: free,
          }),
        ),
      }),
      revoke: anId,
      find: anId,
    }),
  ),
});

export const invitationsRequest: Rule<InvitationsRequest> = message({
  onBehalf,
  change: optional(
    oneOf<NonNullable<InvitationsRequest['change']>>({
      add: message({
        id: anId,
        client: optional(
          message({
            name: emptyOr(serverId),
            ...rights,
            sealedContentKey: bytesUpTo(SEALED_KEY_BYTES_MAX),
            joins: free,
          }),
        ),
        usesMax: judgedLater,
        expiresSec: judgedLater,
        // The leader and the state machine set the rest.
        createdSec: free,
        creator: free,
        uses: free,
        revoked: free,
        wrappedContentKey: free,
      }),
      revoke: anId,
    }),
  ),
});

export const redeemRequest: Rule<RedeemRequest> = message({
  name: serverId,
  claim: textThat((text) => /^[!-~]{16,128}$/.test(text), 'a secret of 16 to 128 characters'),
  server: optional(message({ address, replace: free, dialBack: free })),
  dryRun: free,
  formerKeyId: optional(anId),
});

export const votersGoalRequest: Rule<SetVotersGoal> = message({ goal: judgedLater, onlyIfUnset: free });

export const bootstrapRequest: Rule<BootstrapRequest> = message({
  id: serverId,
  instanceId: textUpTo(INSTANCE_ID_LENGTH_MAX),
});
