import { VERSION } from '../../base/version.ts';
import { type Features, IdentityService } from '../../gen/ringfs/kubernetes/csi.ts';
import type { RegistrationService } from '../../gen/ringfs/kubernetes/registration.ts';
import { LocalServer, type UnaryHandlers } from '../../io/grpc/local-server.ts';
import type { Logger } from '../../ports/logger.ts';
import { asVolumeError } from '../volume-error.ts';

const CONTROLLER_SERVICE = 1;
const ONLINE_EXPANSION = 1;

export const featuresOf = (numbers: Readonly<Record<string, number>>): Features => ({
  features: Object.values(numbers).map((value) => ({ calls: { value }, expansion: undefined })),
});

/** A server with the service that each process of a driver has. */
export function csiServer(driver: string, logger: Logger): LocalServer {
  const server = new LocalServer((thrown, method) => {
    const error = asVolumeError(thrown);
    logger.warn({ method, code: error.code }, error.message);
    return error;
  });
  return server.add(IdentityService, {
    getPluginInfo: async () => ({ driver, version: VERSION }),
    getPluginCapabilities: async () => ({
      features: [
        ...featuresOf({ CONTROLLER_SERVICE }).features,
        { calls: undefined, expansion: { value: ONLINE_EXPANSION } },
      ],
    }),
    // It asks no server. A sidecar would wait or exit, and so never put the reason into an event.
    probe: async () => ({}),
  });
}

/** Registers the socket itself with the kubelet, in place of the sidecar node-driver-registrar. */
export const registration = (
  driver: string,
  onRefusal: (reason: string) => void,
): UnaryHandlers<RegistrationService> => ({
  getInfo: async () => ({ kind: 'CSIPlugin', driver, versions: ['1.0.0'] }),
  async notifyRegistrationStatus({ isRegistered, reason }) {
    if (!isRegistered) onRefusal(reason);
    return {};
  },
});
