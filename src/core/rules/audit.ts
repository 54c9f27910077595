import type {
  AlertsReply,
  AlertsRequest,
  BlockNodesReply,
  BlockNodesRequest,
  ChangeMembersReply,
  ChangeMembersRequest,
  ClientsReply,
  ClientsRequest,
  DoneReply,
  InvitationsReply,
  InvitationsRequest,
  LinksReply,
  LinksRequest,
  RedeemReply,
  RestoreReply,
  RestoreRequest,
  SettingsReply,
  SettingsRequest,
  UpgradeReply,
  UpgradeRequest,
} from '../../gen/ringfs/v1/admin.ts';
import type { KeysReply, KeysRequest, RenewKeyReply } from '../../gen/ringfs/v1/keys.ts';
import { BlockNodeMode, type ChangeCredentials } from '../../gen/ringfs/v1/namespace.ts';
import { RestoreStage } from '../../gen/ringfs/v1/restoration.ts';
import type { Grant } from '../access/grant.ts';

/** Entries of the audit log about requests. docs/operate/security.md lists the actions. */

export type AuditAction =
  | 'client.add'
  | 'client.set'
  | 'client.groups'
  | 'client.revoke'
  | 'client.resume'
  | 'client.admit'
  | 'client.bar'
  | 'client.unbar'
  | 'client.rebind'
  | 'credential.add'
  | 'credential.revoke'
  | 'link.create'
  | 'link.revoke'
  | 'invite.create'
  | 'invite.revoke'
  | 'invite.redeem'
  | 'cluster.upgrade'
  | 'cluster.voters'
  | 'alert.set'
  | 'alert.remove'
  | 'setting.change'
  | 'restore.finish'
  | 'restore.take-over'
  | 'session.evict'
  | 'member.add'
  | 'member.promote'
  | 'member.demote'
  | 'member.remove'
  | 'member.lead'
  | 'member.readmit'
  | 'node.register'
  | 'node.add'
  | 'node.drain'
  | 'node.remove'
  | 'snapshot.create'
  | 'snapshot.delete'
  | 'schedule.set'
  | 'schedule.remove'
  | 'retention.set'
  | 'retention.unset'
  | 'setting.move'
  | 'purge'
  | 'erase'
  | 'quota.set'
  | 'quota.remove'
  | 'tier.set'
  | 'tier.drain'
  | 'tier.abandon'
  | 'tier.remove'
  | 'mirror.freeze'
  | 'mirror.follow'
  | 'mirror.promote'
  | 'mirror.forget'
  | 'dump'
  | 'key.use'
  | 'key.rotate'
  | 'key.finish'
  | 'key.renew'
  | 'access'
  | 'login'
  | 'logout'
  | 'connect';

export interface Deed {
  readonly action: AuditAction;
  /** The client, member or block node that the action is about, or the refused request. */
  readonly target?: string;
  /** Options of the action. */
  readonly details?: object;
}

export interface Outcome {
  readonly outcome: 'done' | 'refused' | 'failed';
  /** Present unless the outcome is `done`. */
  readonly reason?: string;
}

/** Undefined: the request only lists members. The same holds for the next two functions. */
export function memberDeed({ change }: ChangeMembersRequest): Deed | undefined {
  switch (change?.$case) {
    case 'add': {
      const { id, address, learner } = change.value;
      return { action: 'member.add', target: id, details: { address, learner } };
    }
    case 'promote':
      return { action: 'member.promote', target: change.value };
    case 'remove':
      return { action: 'member.remove', target: change.value.id, details: { force: change.value.force } };
    case 'transferTo':
      return { action: 'member.lead', target: change.value };
    case undefined:
      return undefined;
  }
}

export function nodeDeed({ change }: BlockNodesRequest): Deed | undefined {
  if (change === undefined) return undefined;
  const { id, mode, force } = change;
  const isRemoval = mode === BlockNodeMode.REMOVED;
  const action = isRemoval ? 'node.remove' : mode === BlockNodeMode.DRAINING ? 'node.drain' : 'node.add';
  return { action, target: id, details: { force } };
}

export function upgradeDeed({ dryRun, force }: UpgradeRequest): Deed | undefined {
  return dryRun ? undefined : { action: 'cluster.upgrade', details: { force } };
}

export function clientDeed({ change }: ClientsRequest): Deed | undefined {
  if (change === undefined) return undefined;
  if (change.$case === 'revoke') return { action: 'client.revoke', target: change.value };
  if (change.$case === 'resume') return { action: 'client.resume', target: change.value };
  if (change.$case === 'credentials') return credentialDeed(change.value);
  if (change.$case === 'admit') {
    const { name: target = '', ...details } = change.value.person ?? {};
    return { action: 'client.admit', target, details };
  }
  if (change.$case === 'person') {
    // The gateway notes a logout, with the address of the browser.
    const { name: target, change: asked } = change.value;
    return asked?.$case === 'unbind' ? { action: 'client.rebind', target } : undefined;
  }
  if (change.$case === 'add') {
    const { name, keyId } = change.value;
    return { action: 'client.add', target: name, details: { newKey: keyId, ...rightsDetails(change.value) } };
  }
  const { seen, wanted } = change.value;
  const action = change.$case === 'set' ? 'client.set' : 'client.groups';
  return seen && wanted && { action, target: seen.name, details: rightsDetails(wanted) };
}

const rightsDetails = ({ readOnly, squash, subtree, groups, account, rootSquash }: Grant): object => ({
  readOnly,
  squash,
  path: subtree?.path,
  ...(groups && { groups: groups.all }),
  ...(account !== undefined && { account }),
  ...(rootSquash === true && { rootSquash }),
});

function credentialDeed({ name: target, change }: ChangeCredentials): Deed | undefined {
  if (change === undefined) return undefined;
  if (change.$case === 'note') return { action: 'key.renew', target, details: change.value };
  if (change.$case !== 'add') {
    return { action: 'credential.revoke', target, details: { endedKey: change.value } };
  }
  const { keyId: newKey, label, isToken } = change.value;
  return { action: 'credential.add', target, details: { newKey, label, kind: isToken ? 'token' : 'key' } };
}

/** It has no key. The line `key.use` before it names the new one. */
export function keyDeed({ change }: KeysRequest): Deed | undefined {
  if (change?.$case === 'handOver') {
    return { action: 'key.rotate', details: { replaces: change.value.replaces } };
  }
  return change?.$case === 'keepOnly'
    ? { action: 'key.finish', details: { keeps: change.value } }
    : undefined;
}

/** The id of a link does not open it. */
export function linkDeed({ ask }: LinksRequest): Deed | undefined {
  if (ask?.$case === 'revoke') return { action: 'link.revoke', target: ask.value };
  if (ask?.$case !== 'add') return undefined;
  const { id, ino, lifeSec } = ask.value;
  return { action: 'link.create', target: id, details: { ino, lifeSec } };
}

export function invitationDeed({ change }: InvitationsRequest): Deed | undefined {
  if (change === undefined) return undefined;
  if (change.$case === 'revoke') return { action: 'invite.revoke', target: change.value };
  const { id, client, usesMax: uses, expiresSec } = change.value;
  const rights = client && { client: client.name, ...rightsDetails(client) };
  const kind = client === undefined ? 'server' : 'client';
  return { action: 'invite.create', target: id, details: { kind, uses, expiresSec, ...rights } };
}

/**
 * Undefined: the command will ask again, because the leader has changed or because it is too early.
 */
export function outcomeOf({
  result,
}:
  | ChangeMembersReply
  | BlockNodesReply
  | ClientsReply
  | UpgradeReply
  | InvitationsReply
  | LinksReply
  | RedeemReply
  | RestoreReply
  | KeysReply
  | RenewKeyReply
  | AlertsReply
  | SettingsReply
  | DoneReply): Outcome | undefined {
  switch (result?.$case) {
    case 'refused': {
      const { value } = result;
      return { outcome: 'refused', reason: typeof value === 'string' ? value : value.reason };
    }
    case 'done':
    case 'nodes':
    case 'clients':
    case 'levels':
    case 'invitations':
    case 'links':
    case 'state':
    case 'welcome':
      return { outcome: 'done' };
    default:
      return undefined;
  }
}

/** It has the names of the settings, whose values may be secrets. */
export function alertDeed({ ask, dryRun }: AlertsRequest): Deed | undefined {
  if (dryRun || ask === undefined || ask.$case === 'test') return undefined;
  if (ask.$case === 'remove') return { action: 'alert.remove', target: ask.value };
  const settings = Object.entries(ask.value).flatMap(([name, value]) => (value === undefined ? [] : name));
  return { action: 'alert.set', details: { settings } };
}

export function restoreDeed({ ask }: RestoreRequest): Deed | undefined {
  if (ask?.$case !== 'advance') return undefined;
  return { action: ask.value.next?.stage === RestoreStage.HELD ? 'restore.finish' : 'restore.take-over' };
}

export function settingDeed({ ask }: SettingsRequest): Deed | undefined {
  return ask?.$case === 'replace' ? { action: 'setting.change', target: ask.value.name } : undefined;
}
