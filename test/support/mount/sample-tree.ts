import { shAsync } from '../processes/test-cluster.ts';

export const SECRET = 'a-secret-in-names-and-content';
/** A shell script that makes them in the current directory. */
export const EVERY_KIND_OF_FILE = `mkdir -p project/src project/empty shared && cd project
  for i in $(seq 60); do seq $((i * 30)) > src/$i.c; done
  head -c 9000000 /dev/urandom > large && truncate -s 200M sparse && echo ${SECRET} >> sparse
  echo ${SECRET} > ${SECRET} && : > "$(printf 'odd\\377\\nname')"
  ln large ../shared/second-name && ln -s src/1.c link && mkfifo fifo && mknod null c 1 3
  chown -h 1000:2000 link large && chmod 4755 large && chmod 2770 ../shared
  python3 -c "import os; os.setxattr('large', 'user.color', b'red'); os.setxattr('..', 'user.top', b'1')"
  setfacl -m u:1000:rw src/2.c && setfacl -d -m g:2000:rx src && touch -d 2001-02-03T04:05:06.789 src/3.c src`;

/** Empty if rsync finds both trees equal. */
export const rsyncDifferences = (from: string, to: string): Promise<string> =>
  shAsync(`rsync -aHAXnc --delete --itemize-changes ${from}/ ${to}/`);
