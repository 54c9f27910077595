export const PATHS = 'paths begin at the root of the RingFS tree; see: ringfs ls /';
export const NEEDS_KEY =
  'this needs the key of the cluster; run it as root on a server, or name its file with --key';
