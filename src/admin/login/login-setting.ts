import { createHash } from 'node:crypto';
import { LoginSettings, LoginState } from '../../gen/ringfs/v1/login.ts';
import { derive } from '../../io/tls/cluster-key.ts';
import { keyWrapOf } from '../../io/tls/key-wrap.ts';
import type { SettingKind } from '../settings/setting-store.ts';

export const LOGIN: SettingKind<LoginSettings, LoginState> = {
  name: 'login',
  settings: LoginSettings,
  state: LoginState,
};

/** Encrypts and authenticates text. */
export interface Seal {
  close(text: string): Uint8Array;
  /** Undefined unless `close` has made the bytes. */
  open(sealed: Uint8Array): string | undefined;
}

/** Each purpose has a key of its own, so one kind of text cannot pass for another. */
export function sealFor({ secret }: LoginSettings, purpose: string): Seal {
  const wrap = keyWrapOf(derive(secret, purpose));
  return {
    close: (text) => wrap.wrap(Buffer.from(text)),
    open(sealed) {
      try {
        return Buffer.from(wrap.unwrap(sealed)).toString();
      } catch {
        return undefined;
      }
    },
  };
}

/** A refresh token opens only for the provider and the client that it is for. */
export const refreshTokenSeal = (settings: LoginSettings): Seal =>
  sealFor(
    settings,
    `refresh tokens ${createHash('sha256').update(`${settings.oidc?.issuer} ${settings.oidc?.clientId}`).digest('hex')}`,
  );
