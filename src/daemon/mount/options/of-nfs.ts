/** The options of nfs(5) that RingFS lacks, and those of mount(8) that it cannot honour. */

/** These only tune NFS, or ask for what RingFS does anyway. Each pattern matches a whole word. */
const NEEDLESS = [
  // The versions and connections of NFS.
  /^((nfs|mount)?vers|minorversion)=[\d.]+$|^v[234](\.\d)?$/,
  /^(rsize|wsize|bsize|namlen|nconnect|max_connect)=\w+$/,
  /^(tcp|proto=tcp6?|posix|sec=sys|xprtsec=none)$/,
  /^(mountproto|mountport|mounthost|mountaddr|clientaddr|addr)=./,
  /^(no)?(resvport|rdirplus|migration|trunkdiscovery|alignwrite|intr)$|^rdirplus=(none|force)$/,
  // Names, attributes and content are always current, which no setting of these caches improves on.
  /^(ac|cto|nocto|nofsc|nosoftreval|lookupcache=(all|none|pos|positive))$/,
  /^(actimeo|acregmin|acregmax|acdirmin|acdirmax)=\d+$/,
  // The defaults of RingFS.
  /^(acl|lock|local_lock=none|write=lazy|fatal_neterrors=(default|none))$/,
];

export const isNeedless = (word: string): boolean => NEEDLESS.some((pattern) => pattern.test(word));

const TIME_LIMIT = 'remove it, so that calls wait, or write soft,timeout=SECONDS';
const DURABLE = 'durable=always stores each file at its close; O_SYNC stores each write';

/** These promise safety, or change what programs see. The user must choose what replaces them. */
const ADVICE: Readonly<Record<string, string>> = {
  timeo: `NFS counts tenths of a second for each try; ${TIME_LIMIT}`,
  'retrans softerr softreval fatal_neterrors': TIME_LIMIT,
  retry: 'write bg to keep trying, or remove it',
  sec: 'RingFS has no Kerberos; key=FILE proves the machine, and the rights of that key limit its users',
  'xprtsec cert_serial privkey_serial': 'remove it; with key=FILE, all connections use TLS',
  'proto udp rdma': 'remove it; RingFS uses only TCP',
  port: 'write the port after each server, as in host1:7400',
  'nolock local_lock': 'locks=local keeps all locks on this machine; without it, they hold on all machines',
  noac: `attributes are always current; as for its synchronous writes, ${DURABLE}`,
  'sync write': DURABLE,
  noacl: 'remove it; access lists cannot be turned off',
  fsc: 'write cache-dir=DIR',
  'context fscontext defcontext rootcontext':
    'all files have the SELinux type fusefs_t; ringfs doctor names the booleans that allow it',
};

const ADVICE_BY_NAME = new Map(
  Object.entries(ADVICE).flatMap(([names, advice]) => names.split(' ').map((name) => [name, advice])),
);

/** What to write in place of an option. Undefined unless RingFS refuses that name on purpose. */
export const replacementOf = (name: string): string | undefined => ADVICE_BY_NAME.get(name);
