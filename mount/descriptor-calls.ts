import { closeSync } from 'node:fs';
import { getSystemErrorName } from 'node:util';
import { loadKoffi } from '../src/io/os/own-functions.ts';

/** Values of Linux, the same on every architecture for which koffi has a binary. */
const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0x800;
const SOCK_CLOEXEC = 0x8_0000;
const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const MSG_CMSG_CLOEXEC = 0x4000_0000;
const POLLIN = 1;
const F_DUPFD_CLOEXEC = 1030;
const LOCKS = { shared: 1, exclusive: 2 } as const;
const LOCK_NB = 4;
const F_OFD_SETLK = 37;
const RECORD_LOCKS = { shared: 0, exclusive: 1 } as const;
/** Of a struct flock. Its type comes first, and zeros in the rest mean the whole file. */
const FLOCK_SHORTS = 16;

/** A pair of Unix sockets over which another program hands over an open file (unix(7)). */
export interface DescriptorSocket {
  /** The end for the other program. */
  readonly peerFd: number;
  /** The descriptor that was sent. Does not wait. Throws if there is none. */
  receive(): number;
  close(): void;
}

export type SocketKind = 'stream' | 'datagram';

/** System calls that Node.js lacks. None waits. Errors have a `code`. */
export type DescriptorCalls = ReturnType<typeof descriptorCalls>;

type Koffi = ReturnType<typeof loadKoffi>;
type ParameterType = string | ReturnType<Koffi['pointer']>;
type Bind = (name: string, parameters: ParameterType[]) => (...values: unknown[]) => number;

let loaded: DescriptorCalls | undefined;

/** Rejects if the optional package koffi, or its binary for this machine, is missing. */
export async function loadDescriptorCalls(): Promise<DescriptorCalls> {
  loaded ??= descriptorCalls(loadKoffi());
  return loaded;
}

function descriptorCalls(koffi: Koffi) {
  // The symbols of the process include those of its C library, be it glibc or musl.
  const libc = koffi.load(null);
  const bind: Bind = (name, parameters) => {
    const call = libc.func(name, 'int', parameters);
    return (...values) => {
      const result = call(...values) as number;
      if (result >= 0) return result;
      const code = getSystemErrorName(-koffi.errno());
      throw Object.assign(new Error(`${name} failed with ${code}`), { code });
    };
  };
  const socketpair = bind('socketpair', ['int', 'int', 'int', 'void *']);
  const fcntl = bind('fcntl', ['int', 'int', 'int']);
  const fcntlWithStruct = bind('fcntl', ['int', 'int', 'void *']);
  const flock = libc.func('flock', 'int', ['int', 'int']);
  const poll = libc.func('poll', 'int', ['void *', 'unsigned long', 'int']);
  const { send, receive } = passingCalls(koffi, bind);
  return {
    send,
    receive,
    openPair(): DescriptorSocket {
      const ends = new Int32Array(2);
      socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
      return {
        peerFd: ends[1]!,
        receive: () => receive(ends[0]!),
        close() {
          for (const fd of ends) closeSync(fd);
        },
      };
    },
    /** Returns a socket that is connected to the Unix socket at `path`. */
    connect: socketOpener(bind, 'connect'),
    /** Returns a new socket that receives the datagrams for `path`. */
    openMailbox: socketOpener(bind, 'bind'),
    /** True also after the peer has hung up. */
    isReadable: (fd: number): boolean => poll(Int32Array.of(fd, POLLIN), 1, 0) === 1,
    /** Whether poll(2) reports an error, as /dev/fuse does after the end of its connection. */
    hasFailed: (fd: number): boolean => poll(Int32Array.of(fd, 0), 1, 0) === 1,
    duplicate: (fd: number): number => fcntl(fd, F_DUPFD_CLOEXEC, 0),
    /** Takes a flock(2), unless that of another open file is in its way. */
    tryLock: (fd: number, kind: keyof typeof LOCKS): boolean => flock(fd, LOCKS[kind] | LOCK_NB) === 0,
    /** The same with an open file description lock of fcntl(2). It throws other errors. */
    tryRecordLock(fd: number, kind: keyof typeof LOCKS): boolean {
      const lock = new Int16Array(FLOCK_SHORTS).fill(RECORD_LOCKS[kind], 0, 1);
      try {
        return fcntlWithStruct(fd, F_OFD_SETLK, lock) === 0;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return false;
        throw error;
      }
    },
  };
}

function socketOpener(bind: Bind, name: 'connect' | 'bind'): (path: string, kind?: SocketKind) => number {
  const socket = bind('socket', ['int', 'int', 'int']);
  const attach = bind(name, ['int', 'void *', 'uint32_t']);
  return (path, kind) => {
    const address = Buffer.concat([Buffer.of(AF_UNIX, 0), Buffer.from(`${path}\0`)]);
    const type = kind === 'stream' ? SOCK_STREAM : SOCK_DGRAM;
    const fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    try {
      attach(fd, address, address.length);
      return fd;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  };
}

function passingCalls(koffi: Koffi, bind: Bind) {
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
  const sendmsg = bind('sendmsg', ['int', koffi.pointer(msghdr), 'int']);
  const recvmsg = bind('recvmsg', ['int', koffi.pointer(msghdr), 'int']);
  const messageWith = (control: Buffer): object => {
    const iov = { base: Buffer.alloc(1), length: 1 };
    return { name: null, nameLength: 0, iov, iovLength: 1, control, controlLength: control.length, flags: 0 };
  };
  return {
    send(socket: number, fd: number): void {
      const control = Buffer.alloc(koffi.sizeof(rights));
      const length = koffi.offsetof(rights, 'fd') + koffi.sizeof('int');
      koffi.encode(control, rights, { length, level: SOL_SOCKET, type: SCM_RIGHTS, fd });
      sendmsg(socket, messageWith(control), MSG_DONTWAIT | MSG_NOSIGNAL);
    },
    /** Throws if no descriptor has arrived. */
    receive(socket: number): number {
      const control = Buffer.alloc(koffi.sizeof(rights));
      recvmsg(socket, messageWith(control), MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
      const { level, type, fd } = koffi.decode(control, rights) as Record<'level' | 'type' | 'fd', number>;
      if (level !== SOL_SOCKET || type !== SCM_RIGHTS) throw new Error('the message has no descriptor');
      return fd;
    },
  };
}
