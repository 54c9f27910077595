/** The source of a mount, as in fstab(5): `HOST:PORT[,HOST:PORT...][:/DIRECTORY]`. */
export interface Source {
  readonly servers: string;
  readonly directory: string;
}

/** An address has no slash, so the first `:/` ends the servers. */
export function splitSource(source: string): Source {
  const at = source.indexOf(':/');
  return at < 0
    ? { servers: source, directory: '/' }
    : { servers: source.slice(0, at), directory: source.slice(at + 1) };
}
