import { createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls';
import { ChannelCredentials, experimental, ServerCredentials } from '@grpc/grpc-js';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { TlsIdentity, TlsKeys } from '../../ports/transport-keys.ts';
import { principalOfName } from '../tls/client-key.ts';

const contexts = new WeakMap<TlsIdentity, SecureContext>();

/** Credentials of a new connection to a server. Without keys, it is not encrypted. */
export function channelCredentials(keys: TlsKeys | undefined): ChannelCredentials {
  if (keys === undefined) return ChannelCredentials.createInsecure();
  const identity = keys.identity();
  const context = getOrInsert(contexts, identity, () => {
    const { privateKey: key, certificates: cert, authorities: ca } = identity;
    return createSecureContext({ key, cert, ca, minVersion: 'TLSv1.3' });
  });
  return ChannelCredentials.createFromSecureContext(context, { checkServerIdentity });
}

/** Like `channelCredentials`, for a client that may connect again after a change of the keys. */
export function followingCredentials(keys: TlsKeys | undefined): ChannelCredentials {
  if (keys === undefined) return ChannelCredentials.createInsecure();
  const provider = providerOf(keys);
  return experimental.createCertificateProviderChannelCredentials(provider, provider, {
    checkServerIdentity,
  });
}

/** Servers are known by their role, not by a host name. So they can move. */
function checkServerIdentity(_host: string, { subjectaltname }: PeerCertificate): Error | undefined {
  if (principalOfName(subjectaltname)?.role === 'server') return undefined;
  return new Error(
    `the peer is no server of the cluster: ${subjectaltname ?? 'its certificate names nobody'}`,
  );
}

/**
 * Credentials of a server that asks every client for a certificate. New connections see changes of
 * the keys, old ones go on.
 */
export function serverCredentials(keys: TlsKeys | undefined): ServerCredentials {
  if (keys === undefined) return ServerCredentials.createInsecure();
  const provider = providerOf(keys);
  return experimental.createCertificateProviderServerCredentials(provider, provider, true);
}

function providerOf(keys: TlsKeys): experimental.CertificateProvider {
  const endings = new Map<object, () => void>();
  const follow = <Update>(
    listener: (update: Update) => void,
    updateOf: (identity: TlsIdentity) => Update,
  ) => {
    const tell = (): void => listener(updateOf(keys.identity()));
    endings.set(listener, keys.onChange(tell));
    // grpc-js notes an update only after this call. The server does not listen before that.
    queueMicrotask(tell);
  };
  const unfollow = (listener: object): void => {
    endings.get(listener)?.();
    endings.delete(listener);
  };
  return {
    addCaCertificateListener: (listener) =>
      follow(listener, ({ authorities }) => ({ caCertificate: Buffer.from(authorities) })),
    removeCaCertificateListener: unfollow,
    addIdentityCertificateListener: (listener) =>
      follow(listener, ({ certificates, privateKey }) => ({
        certificate: Buffer.from(certificates),
        privateKey: Buffer.from(privateKey),
      })),
    removeIdentityCertificateListener: unfollow,
  };
}
