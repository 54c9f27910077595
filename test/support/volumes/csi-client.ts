import { Client, credentials, type ServiceDefinition, status } from '@grpc/grpc-js';
import type * as csi from '../../../src/gen/ringfs/kubernetes/csi.ts';
import type { UnaryHandlers } from '../../../src/io/grpc/local-server.ts';

/** Each call has a new connection. An error has the name of its status as `code`. */
export function csiClient<S extends ServiceDefinition>(service: S, socket: string): UnaryHandlers<S> {
  const calls = Object.entries(service).map(([name, { path, requestSerialize, responseDeserialize }]) => [
    name,
    (request: unknown) =>
      new Promise((resolve, reject) => {
        const client = new Client(`unix:${socket}`, credentials.createInsecure(), {
          'grpc.use_local_subchannel_pool': 1,
        });
        client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, reply) => {
          client.close();
          if (error === null) resolve(reply);
          else reject(Object.assign(new Error(error.details), { code: status[error.code] }));
        });
      }),
  ]);
  return Object.fromEntries(calls) as UnaryHandlers<S>;
}

/** ReadWriteMany. */
export const access = (mount: Partial<csi.MountAccess> = {}): csi.Access => ({
  mount: { type: '', flags: [], group: '', ...mount },
  mode: { value: 5 },
});

export const atLeast = (bytesMin: number): csi.SizeRange => ({ bytesMin, bytesMax: 0 });

export const newVolume = (name: string, more: Partial<csi.NewVolume> = {}): csi.NewVolume => ({
  name,
  size: atLeast(2 ** 20),
  accesses: [access()],
  parameters: {},
  attributes: {},
  origin: undefined,
  ...more,
});
