import { closeSync } from 'node:fs';
import { getSystemErrorName } from 'node:util';

/** Values of Linux, the same on every architecture for which koffi has a binary. */
const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_CLOEXEC = 0x8_0000;
const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
const MSG_DONTWAIT = 0x40;
const MSG_CMSG_CLOEXEC = 0x4000_0000;

/** A pair of Unix sockets over which another program hands over an open file (unix(7)). */
export interface DescriptorSocket {
  /** The end for the other program. */
  readonly peerFd: number;
  /** The descriptor that was sent. Does not wait. Throws if there is none. */
  receive(): number;
  close(): void;
}

/**
 * Node cannot receive the descriptor of a device, so this calls the C library through koffi.
 * Rejects if that optional package, or its binary for this machine, is missing.
 */
export async function loadDescriptorSockets(): Promise<() => DescriptorSocket> {
  const { default: koffi } = await import('koffi');
  // The symbols of the process include those of its C library, be it glibc or musl.
  const libc = koffi.load(null);
  const iovec = koffi.struct({ base: 'void *', length: 'size_t' });
  const msghdr = koffi.struct({
    name: 'void *',
    nameLength: 'uint32_t',
    iov: koffi.pointer(iovec),
    iovLength: 'size_t',
    control: 'void *',
    controlLength: 'size_t',
    flags: 'int',
  });
  /** struct cmsghdr, followed by one descriptor. */
  const rights = koffi.struct({ length: 'size_t', level: 'int', type: 'int', fd: 'int' });
  const socketpair = libc.func('socketpair', 'int', ['int', 'int', 'int', 'void *']);
  const recvmsg = libc.func('recvmsg', 'intptr_t', ['int', koffi.pointer(msghdr), 'int']);
  const check = (call: string, result: unknown): void => {
    if (Number(result) < 0) throw new Error(`${call} failed with ${getSystemErrorName(-koffi.errno())}`);
  };

  const receive = (socketFd: number): number => {
    const control = Buffer.alloc(koffi.sizeof(rights));
    const iov = { base: Buffer.alloc(1), length: 1 };
    const message = { name: null, nameLength: 0, iov, iovLength: 1, control, controlLength: control.length };
    check('recvmsg', recvmsg(socketFd, { ...message, flags: 0 }, MSG_DONTWAIT | MSG_CMSG_CLOEXEC));
    const { level, type, fd } = koffi.decode(control, rights) as { level: number; type: number; fd: number };
    if (level !== SOL_SOCKET || type !== SCM_RIGHTS) throw new Error('the message has no descriptor');
    return fd;
  };
  return () => {
    const ends = new Int32Array(2);
    check('socketpair', socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
    return {
      peerFd: ends[1]!,
      receive: () => receive(ends[0]!),
      close() {
        for (const fd of ends) closeSync(fd);
      },
    };
  };
}
