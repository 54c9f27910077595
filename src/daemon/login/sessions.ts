import { randomBytes } from 'node:crypto';
import { defined } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import type { Way } from '../../core/login/binding.ts';
import type { Verdict } from '../../core/login/policy.ts';
import type { Principal } from '../../core/rules/access.ts';
import type { ClientsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { ChangeLogin, LoginPolicy } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { Audit } from '../../ports/audit.ts';
import type { Timers } from '../../ports/clock.ts';
import type { NewSession } from '../../protocols/http/directory-login.ts';
import { GatewayError } from '../../protocols/http/errors.ts';
import type { ClientTokens } from '../gateway/client-tokens.ts';

export interface SessionsComponents {
  readonly timers: Timers;
  readonly audit: Audit;
  readonly tokens: Pick<ClientTokens, 'clusterKey' | 'find' | 'catchUp'>;
  /** Resolves with the changed client. Throws FsError: EACCES for a refusal, and EAGAIN. */
  readonly change: (change: ClientsRequest['change'], name: string) => Promise<ClientRights | undefined>;
  /** Resolves with the path of her first home, if she can have one. Throws FsError. */
  readonly makeHome: (
    client: ClientRights,
    quotaBytes: number | undefined,
    from: string,
  ) => Promise<string | undefined>;
}

const newId = (): string => randomBytes(16).toString('hex');

/** The sessions of people who have proved who they are. They are stored with their clients. */
export class Sessions {
  readonly #c: SessionsComponents;

  constructor(components: SessionsComponents) {
    this.#c = components;
  }

  /** Throws FORBIDDEN, and FsError. */
  async begin(
    way: Way,
    policy: LoginPolicy,
    verdict: Verdict,
    refreshToken: Uint8Array,
    from: string,
  ): Promise<NewSession> {
    const { audit, tokens, change } = this.#c;
    const refusal = (reason: string): GatewayError => {
      this.noteRefusal(way, from, reason, 'person' in verdict ? verdict.person.name : verdict.name);
      return new GatewayError('FORBIDDEN', `you may not log in here: ${reason}`);
    };
    if ('refusal' in verdict) throw refusal(verdict.refusal);
    const { person } = verdict;
    const [sessionId, seconds] = [newId(), policy.sessionSec];
    const value = { person, sessionId, sessionSec: seconds, pageKeyId: newId(), refreshToken };
    const noteFailure = (error: unknown): never => {
      const reason = error instanceof Error ? error.message : String(error);
      const deed = { action: 'login', target: person.name, details: { way } } as const;
      audit.note({ ...deed, outcome: 'failed', reason, who: undefined, from });
      throw error;
    };
    const admitted = await change({ $case: 'admit', value }, person.name).catch((error: unknown) => {
      throw error instanceof FsError && error.code === 'EACCES' ? refusal(error.reason) : noteFailure(error);
    });
    if (admitted === undefined) throw refusal('the name was revoked meanwhile');
    // The browser gets its token last, so it never has a home without the quota.
    if (policy.makesHomes && (admitted.home ?? admitted.subtree) === undefined) {
      await this.#giveHome(admitted, policy, from).catch(noteFailure);
    }
    const who: Principal = { role: 'client', name: admitted.name, keyId: sessionId };
    audit.note({ action: 'login', outcome: 'done', who, from, details: { way } });
    return {
      token: defined(tokens.clusterKey, 'a login needs the key of the cluster').tokenOf(who),
      seconds,
    };
  }

  /** Throws FsError. */
  async end(token: string, from: string): Promise<void> {
    const { audit, tokens } = this.#c;
    const { name, session } = (await tokens.find(token)) ?? {};
    if (name === undefined || session === undefined) return;
    await this.#changePerson(name, { $case: 'endSession', value: session.id });
    audit.note({ action: 'logout', outcome: 'done', who: { role: 'client', name, keyId: session.id }, from });
    await tokens.catchUp();
  }

  async #giveHome(client: ClientRights, policy: LoginPolicy, from: string): Promise<void> {
    const home = await this.#c.makeHome(client, policy.homeQuotaBytes, from);
    if (home !== undefined) await this.#changePerson(client.name, { $case: 'home', value: home });
  }

  #changePerson(name: string, change: ChangeLogin['change']): Promise<unknown> {
    return this.#c.change({ $case: 'person', value: { name, nowSec: 0, revision: 0, change } }, name);
  }

  noteRefusal(way: Way, from: string, reason: string, target?: string): void {
    const deed = { action: 'login', details: { way }, ...(target !== undefined && { target }) } as const;
    this.#c.audit.note({ ...deed, outcome: 'refused', reason, who: undefined, from });
  }
}
