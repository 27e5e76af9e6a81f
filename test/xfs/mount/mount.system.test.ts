import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { listVolumeMounts } from '../../../lib/common/index.ts'
import { mountProblem } from '../../../xfs/mount/control/index.ts'
import { frameOf } from '../../../xfs/mount/journal/frames.ts'
import { ENTRY } from '../../support/entry.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

/** Runs real programs on the volume `v`, which is mounted on `a` through daemon 1 and on `b` through daemon 2. */

const hasTools = ['fio', 'sqlite3', 'make', 'cc', 'python3', 'rsync'].every(
  (name) => spawnSync(name, ['--version']).status === 0,
)

describe.skipIf(mountProblem() !== undefined || !hasTools)('a mounted volume', () => {
  let grid: LiveGrid
  let home: string

  /** Runs a script, in which `fs` is `roost fs` on daemon $N, and returns its output. */
  async function sh(script: string): Promise<string> {
    const fs = `fs() { "${process.execPath}" "${ENTRY}" --data "${grid.dir}/\${N:-1}" fs "$@"; }`
    const env = { PATH: process.env['PATH'], HOME: home, SOURCE: join(import.meta.dirname, '../../..') }
    return (await promisify(execFile)('bash', ['-ec', `${fs}\n${script}`], { cwd: home, env })).stdout.trim()
  }

  function python(script: string): Promise<string> {
    const prelude = `import errno, fcntl, mmap, os, signal, struct
def code(call, *args):
  try: call(*args)
  except OSError as error: return errno.errorcode[error.errno]`
    writeFileSync(join(home, 'script.py'), prelude + script.replaceAll(/^ {6}/gm, ''))
    return sh('export -f fs; python3 script.py')
  }

  beforeAll(async () => {
    grid = await LiveGrid.start(3, () => {}, { members: 1 })
    home = join(grid.dir, '../home')
    mkdirSync(join(home, '.config/roost'), { recursive: true })
    writeFileSync(join(home, '.config/roost/config.yaml'), `user: ${grid.dir}/user`)
    await grid.waitForStores()
    await sh('fs mk v; fs mount v a --timeout 2min; N=2 fs mount v b --timeout 2min')
  })

  afterAll(async () => {
    for (const { directory } of listVolumeMounts())
      if (directory.startsWith(home)) spawnSync('fusermount3', ['-uz', directory])
    await grid.end()
  })

  test('has the kernel split a direct read at 1 MiB, whatever the size of its pages', async () => {
    expect((await sh('findmnt -no OPTIONS a')).split(',')).toContain('max_read=1048576')
  })

  test('shows what was closed on one node to the next open on another', async () => {
    const output = await sh(`
      test ! -e b/f; echo one >a/f; cat b/f
      echo much longer >a/f; cat b/f
      echo new >a/g; mv a/f a/old; mv a/g a/f; cat b/f
      echo x >>a/f; echo y >>b/f; echo z >>a/f; ln a/f a/hard; ln -s hard a/soft; cat b/soft; stat -c %h b/hard
      mkdir a/d; echo deferred >a/d/f; cat b/d/f
      rm -r a/d; mkdir a/d; touch a/d/other; ls b/d
      echo cli | fs put - v:/f; cat a/f`)
    expect(output.split('\n').join()).toBe('one,much longer,new,new,x,y,z,2,deferred,other,cli')
  })

  test('reaches the new file by a name that was just replaced, and the old one by a descriptor', async () => {
    const output = await python(`
      import subprocess
      def write(path, text):
        with open(path, 'w') as file: file.write(text)
      def rotate(name, flags=None):
        write('a/' + name, 'old')
        with open('b/' + name) as file: file.read()
        held = flags is not None and os.open('b/' + name, flags)
        os.rename('a/' + name, 'a/' + name + '.1'); write('a/' + name, 'new')
        return held
      def modes(name):
        files = [os.open('a/' + one, os.O_RDONLY) for one in (name, name + '.1')]
        print(*[oct(os.fstat(file).st_mode)[-3:] for file in files])
      os.umask(0o022)
      rotate('by-path'); os.chmod('b/by-path', 0o600); modes('by-path')
      os.fchmod(rotate('by-fd', os.O_RDONLY), 0o600); modes('by-fd')
      print(os.fstat(rotate('o-path', os.O_PATH)).st_ino == os.stat('a/o-path.1').st_ino)
      rotate('linked'); os.link('b/linked', 'b/linked.2'); print(open('a/linked.2').read())
      rotate('copied'); subprocess.run(['cp', 'b/copied', 'copied'], check=True); print(open('copied').read())
      os.mkdir('a/moved'); write('a/moved/f', ''); os.chdir('b/moved'); held = os.open('.', os.O_RDONLY)
      os.rename('../../a/moved', '../../a/moved.1')
      print(code(os.fchmod, held, 0o700), code(os.chmod, '.', 0o755), code(os.chmod, 'f', 0o600))`)
    expect(output.split('\n')).toEqual(['600 644', '644 600', 'True', 'new', 'new', 'None None None'])
  })

  test('leaves a file with the same readers when a program replaces it or copies it with its mode', async () => {
    const output = await sh(String.raw`
      member=12D3KooWGRUfUR2hCv2bGjBv8fbAaBsGXG8ojuyTvyJjjbqSJBHe
      fs group v pi $member >&2; fs mkdir v:/lab; fs chgrp pi v:/lab; fs acl v:/lab user:$member:rx >&2; cd a/lab
      echo secret | tee private shared >&2; chmod 600 private; chmod 660 shared
      rights() { sync -f .; fs --json stat v:/lab/$1 | python3 -c "import json, sys; e = json.load(sys.stdin); print([e.get(k) for k in ('mode', 'group', 'members')])"; }
      for name in private shared; do
        before=$(rights $name)
        same() { [ "$(rights $1)" = "$before" ] || echo "$2 made $before of $name into $(rights $1)"; }
        sed -i s/t/tt/ $name; same $name sed
        cp -p $name $name.copy; same $name.copy cp
        rsync -a $name $name.synced; same $name.synced rsync
        gzip $name; same $name.gz gzip
      done
      rights shared.gz`)
    expect(output).toMatch(/^\[432, 'pi', \{.*: 5.*\}\]$/)
  })

  test('refuses to copy files onto themselves through the mount', async () => {
    const output = await sh(`
      mkdir -p a/self/sub; echo only >a/self/sub/f; ln -s a/self outer; ln -s self a/inner
      refused() { fs "$@" 2>&1 | grep -q overlap || echo "accepted: $*"; }
      refused mv "file://$PWD/a/self" v:/
      refused mv v:/inner/sub/f "file://$PWD/outer/sub/f"
      refused sync --delete outer/sub/ v:/inner
      refused sync --delete v:/self/sub/ b/self
      refused put -r a/self v:/self/sub
      refused sync --dry-run ./ v:/self
      fs mv "file://$PWD/a/self/sub/f" v:/self/g; cat b/self/g`)
    expect(output).toBe('only')
  })

  test('lets undelete undo, and watch report, what programs do', async () => {
    const output = await sh(`
      mkdir a/undo; echo first >a/undo/f; echo second >a/undo/g; chmod 640 a/undo/g; sync -f a; cat b/undo/* >/dev/null
      cursor=$(fs watch v:/undo --once | cut -d' ' -f1)
      echo wrong >a/undo/f; mv a/undo/f a/undo/g
      N=2 fs watch v:/undo --once --cursor $cursor | awk '$2 != "metadata" { print $2, $NF }' | uniq
      fs undelete v:/undo --overwritten >/dev/null; rm -r b/undo; fs undelete v:/undo >/dev/null
      cat b/undo/{f,g,g.replaced}; stat -c %a b/undo/g`)
    expect(output.split('\n').join()).toBe('write v:/undo/f,rename v:/undo/g,ready v:/undo,first,second,wrong,640')
  })

  test('carries tar, git and a C build', async () => {
    const output = await sh(`
      tar cf tree.tar -C "$SOURCE" xfs/protocol; tar xf tree.tar --no-same-owner -C a; diff -r "$SOURCE/xfs/protocol" b/xfs/protocol
      git init -q repo; cd repo; cp -r "$SOURCE/lib/common" .; echo 'int puts(); int main() { puts("built"); }' >hello.c
      git add .; git -c user.name=a -c user.email=a@example.org commit -qm first; cd ..
      git clone -q --no-local repo a/clone; git -C b/clone fsck --strict; git -C b/clone status --short
      make -s -C a/clone hello; make -sq -C b/clone hello; b/clone/hello`)
    expect(output).toBe('built')
  })

  test('supports mmap, attributes, holes, long directories and files that are deleted while open', async () => {
    const output = await python(`
      fd = os.open('a/m', os.O_RDWR | os.O_CREAT); os.ftruncate(fd, 5 << 30)
      with mmap.mmap(fd, 4096, offset=4 << 30) as pages: pages[1:4] = b'map'; pages.flush()
      print(os.pread(os.open('b/m', 0), 4, 4 << 30))
      os.setxattr('a/m', 'user.k', b'v')
      print(os.listxattr('b/m'), os.getxattr('b/m', 'user.k'), code(os.getxattr, 'b/m', 'user.x'))
      os.unlink('a/m'); os.write(fd, b'kept'); os.fsync(fd)
      print(os.pread(fd, 4, 0), os.fstat(fd).st_nlink, 'm' in os.listdir('b'))
      names = ['%0200d' % n for n in range(300)]; os.mkdir('a/long')
      for name in names: os.symlink('x', 'a/long/' + name)
      print(os.listdir('b/long') == names)`)
    expect(output.split('\n')).toEqual([String.raw`b'\x00map'`, "['user.k'] b'v' ENODATA", "b'kept' 0 False", 'True'])
  })

  test('keeps the pages of a replaced file apart from those of the new one, and shows writes in place', async () => {
    await sh(`head -c 3M /dev/zero | tr '\\0' A >a/r`)
    const output = await python(`
      import subprocess
      old = open('a/r', 'rb', 0); pages = mmap.mmap(old.fileno(), 0, prot=mmap.PROT_READ); pages[0]
      subprocess.run(['bash', '-c', 'echo -n new | fs put - v:/r >&2'], check=True)
      new = open('a/r', 'rb', 0)
      print(new.read(), pages[:].count(b'A'), old.read().count(b'A'))
      with open('b/r', 'a') as other: other.write('er')
      open('a/r').close(); print(new.read())`)
    expect(output.split('\n')).toEqual(["b'new' 3145728 3145728", "b'er'"])
    await expect(sh('fs mv file://$PWD/a/r v:/r')).rejects.toThrow('overlap')
  })

  test('enforces flock and fcntl locks across nodes, and lets a signal end the wait', async () => {
    const output = await python(`
      a = open('a/lock', 'w'); b = open('b/lock', 'r+'); now = fcntl.LOCK_EX | fcntl.LOCK_NB
      fcntl.lockf(a, now, 10, 5)
      print(code(fcntl.lockf, b, now, 1, 14), code(fcntl.lockf, b, now, 1, 15))
      print(struct.unpack('hhqqii', fcntl.fcntl(b, fcntl.F_GETLK, struct.pack('hhqqii', fcntl.F_WRLCK, 0, 0, 0, 0, 0)))[2:4])
      a.close(); fcntl.lockf(b, now); b.close()
      a = open('a/lock'); b = open('b/lock'); fcntl.flock(a, now)
      def stop(*_): raise OSError(errno.ETIME, '')
      signal.signal(signal.SIGALRM, stop); signal.setitimer(signal.ITIMER_REAL, 0.2)
      print(code(fcntl.flock, b, fcntl.LOCK_EX))
      a.close(); fcntl.flock(b, fcntl.LOCK_EX)`)
    expect(output.split('\n')).toEqual(['EAGAIN None', '(5, 10)', 'ETIME'])
  })

  // Some kernels close files under a lock that readers of /proc need, and the daemon is such a reader.
  test('keeps /proc readable while the daemon cannot save a file that execve closes', async () => {
    const output = await python(`
      import time
      with open('a/exec', 'w') as file: file.write('old'); file.flush(); os.fsync(file)
      daemon = ${(await grid.daemons())[0]!.process.pid}
      ready, announce = os.pipe()
      child = os.fork()
      if child == 0:
        file = os.open('a/exec', os.O_RDWR | os.O_CLOEXEC)
        fcntl.lockf(file, fcntl.LOCK_EX)
        os.write(file, b'new')
        os.kill(daemon, signal.SIGSTOP)
        os.write(announce, b'.')
        os.execv('/bin/echo', ['echo', 'started'])
      os.read(ready, 1)
      for _ in range(50): time.sleep(0.01); open(f'/proc/{child}/stat').read()
      os.kill(daemon, signal.SIGCONT)
      os.waitpid(child, 0)`)
    expect(output).toBe('started')
    await expect.poll(() => sh('cat b/exec'), { timeout: 30_000 }).toBe('new')
  })

  test('lets SQLite write one database from two nodes', async () => {
    await sh('sqlite3 a/db "create table t(n); insert into t values (0)"')
    const updates = 'begin immediate; update t set n = n + 1; commit;'.repeat(5)
    await Promise.all(['a', 'b'].map((mount) => sh(`sqlite3 -cmd '.timeout 60000' ${mount}/db '${updates}'`)))
    expect(await sh('sqlite3 b/db "pragma integrity_check; select n from t"')).toBe('ok\n10')
  })

  test('gives a database in WAL mode to one mount at a time, and to all processes there', async () => {
    const output = await sh(`
      sqlite3 a/wal 'pragma journal_mode=wal; create table t(n)'
      add='insert into t values (1)'
      sqlite3 a/wal "$add" ".system sqlite3 a/wal '$add'" "$add"
      for mount in a b a b; do
        sqlite3 -cmd '.timeout 60000' $mount/wal 'pragma synchronous=off' "$add" '.system sleep 0.2' "$add" &
      done
      wait; sqlite3 b/wal 'pragma integrity_check; select count(*) from t'`)
    expect(output).toBe('wal\nok\n11')
  })

  test('merges the pages of shared mappings, and keeps them current under a lock', async () => {
    const output = await python(`
      with open('a/pages', 'wb') as file: file.write(bytes(4096))
      files = [open(mount + '/pages', 'r+b') for mount in 'ab']; maps = [mmap.mmap(file.fileno(), 0) for file in files]
      maps[0][0] = 1; maps[1][1] = 2
      for pages in maps: pages.flush()
      for at in 0, 1, 0, 1:
        fcntl.flock(files[at], fcntl.LOCK_EX); maps[at][2] += 1; fcntl.flock(files[at], fcntl.LOCK_UN)
      print(list(open('a/pages', 'rb').read(3)))`)
    expect(output).toBe('[1, 2, 4]')
  })

  test('enforces a lock on a directory across nodes', async () => {
    const output = await sh(`
      mkdir a/locked; echo 0 >a/locked/n
      add='n=$(cat $d/n); sleep 0.2; echo $((n + 1)) >$d/n'
      for d in a/locked b/locked; do
        d=$d flock $d sh -c "$add" &
        (flock 9; eval "$add") 9<$d &
      done
      wait; cat a/locked/n`)
    expect(output).toBe('4')
  })

  test('refuses a write under a lock on a directory if the file was opened before another node changed it', async () => {
    await sh('N=2 fs mount v late')
    const output = await python(`
      os.mkdir('a/held')
      with open('a/held/n', 'w') as file: file.write('0')
      def add(d, f=None):
        lock = os.open(d, os.O_RDONLY); fcntl.flock(lock, fcntl.LOCK_EX)
        f = f or os.open(d + '/n', os.O_RDWR)
        os.pwrite(f, b'%d' % (int(os.pread(f, 9, 0)) + 1), 0)
        print(code(os.fsync, f)); code(os.close, f); os.close(lock)
      add('a/held')
      early = os.open('late/held/n', os.O_RDWR); os.read(early, 9)
      add('a/held'); add('late/held', early); add('late/held')
      print(open('a/held/n').read())`)
    expect(output.split('\n')).toEqual(['None', 'None', 'EIO', 'None', '3'])
    const report = await sh('N=2 fs unmount late 2>&1 || true')
    expect(await sh(`f=${/\S+\.recovered/.exec(report)?.[0]}; cat $f; rm $f`)).toBe('2')
  })

  test('follows a switched link or directory at once, and lets a program stay in the old one', async () => {
    const output = await python(`
      import subprocess
      def make(path, text):
        os.makedirs(path + '/sub')
        for name in 'x', text:
          with open(f'{path}/sub/{name}', 'w') as file: file.write('#!/bin/sh\\necho ' + text); os.fchmod(file.fileno(), 0o755)
      uses = dict(
        open=lambda d, new: 'new' in open(d + '/x').read(),
        added=lambda d, new: os.path.exists(d + '/new'),
        list=lambda d, new: 'new' in os.listdir(d),
        exec=lambda d, new: b'new' in subprocess.check_output(d + '/x'),
        create=lambda d, new: open(d + '/y', 'w').close() or 'y' in os.listdir(new),
        unlink=lambda d, new: os.unlink(d + '/x') or 'x' not in os.listdir(new))
      os.mkdir('a/p')
      for name in uses:
        a = 'a/p/' + name
        for text in 'old', 'new': make(f'{a}/{text}', text); os.symlink(text, f'{a}/to-{text}')
      for name, use in uses.items():
        a, b = 'a/p/' + name, 'b/p/' + name
        open(b + '/to-old/sub/x').close(); os.rename(a + '/to-new', a + '/to-old')
        assert 'new' in open(b + '/to-old/sub/x').read()
        inside = os.open(b + '/old/sub', 0); os.rename(a + '/old', a + '/former'); os.rename(a + '/new', a + '/old')
        assert b'old' in os.read(os.open('x', 0, dir_fd=inside), 99) and code(lambda: os.stat('z', dir_fd=inside)) == 'ENOENT'
        if use(b + '/old/sub', a + '/old/sub'): print(name)`)
    expect(output.split('\n')).toEqual(['open', 'added', 'list', 'exec', 'create', 'unlink'])
  })

  test('serves snapshots read-only, also as the root of a mount', async () => {
    await sh(
      `mkdir 'a/x, y'; echo then >'a/x, y/f'; fs snap make v s; echo now >'a/x, y/f'; fs mount 'v:/.snap/s/x, y' past`,
    )
    expect(await sh(`ls b/.snap; cat b/.snap/s/x,*/f past/f b/x,*/f`)).toBe('s\nthen\nthen\nnow')
    await expect(sh('echo >a/.snap/s/f')).rejects.toThrow('Read-only file system')
    expect(JSON.parse(await sh('fs unmount past --json'))).toMatchObject({ path: '/.snap/s/x, y', isReadOnly: true })
  })

  test('encrypts, and reports a full quota from write', async () => {
    expect(
      await sh(
        'fs mk e --encrypted --quota 1MiB >&2; fs mount e e >&2; echo plain-marker >e/f; fs cat e:/f; stat -fc %b e',
      ),
    ).toBe('plain-marker\n256')
    expect(await sh(`grep -rl plain-marker ${grid.dir}/*/plugins/xfs || true`)).toBe('')
    await expect(sh('dd if=/dev/urandom of=e/big bs=1M count=1')).rejects.toThrow(/error writing.*quota exceeded/)
    expect(
      await sh(
        `fs policy e --quota 9GiB >&2; sleep 1; mkdir e/d; echo plain-marker >e/d/f; ls ${grid.dir}/1/plugins/xfs/journals`,
      ),
    ).not.toMatch(/^e-/m)
    await expect(sh('exec 3>e/gone; fs rm e:/gone; echo lost >&3; exec 3>&-; fs unmount e')).rejects.toThrow(
      /gone.*WRITES_LOST/,
    )
    for (const command of ['status', 'doctor']) {
      const report = await sh(`"${process.execPath}" "${ENTRY}" --data "${grid.dir}/1" ${command} || true`)
      expect(await sh(`cat ${/\S+\.recovered/.exec(report)?.[0]}`), command).toBe('lost')
    }
    await expect(sh('fs key e --forget; N=3 fs mount e e')).rejects.toThrow('KEY_REQUIRED')
  })

  test('has doctor report a journal that cannot be replayed', async () => {
    writeFileSync(join(grid.dir, '1/plugins/xfs/journals/v-000000000000.0.journal'), frameOf({ version: 2 }))
    const doctor = () => sh(`"${process.execPath}" "${ENTRY}" --data "${grid.dir}/1" doctor 2>&1 || true`)
    await until('doctor reports it', async () => /mount of v .*a newer roost wrote it/.test(await doctor()))
  })

  test('refuses bad mounts and a busy unmount, and replaces a mount whose process was killed', async () => {
    await expect(sh('fs mount v:/missing c')).rejects.toThrow('ENOENT')
    await expect(sh('fs mount v .')).rejects.toThrow('ENOTEMPTY')
    await expect(sh('fs mount v a')).rejects.toThrow('already mounted')
    await expect(sh('cd a; fs unmount .')).rejects.toThrow('is in use')
    process.kill(JSON.parse(await sh('fs mount v c --json')).pid, 'SIGKILL')
    expect(await sh('echo back >a/back; N=3 fs mount v c --timeout 5s >&2; cat c/back')).toBe('back')
  })

  test('passes fio while a store is killed; a mount on that node fails, and saves its data after the restart', async () => {
    const fio = (mount: string, flags: string): Promise<string> =>
      sh(`fio --name t --filename ${mount}/fio --size 16m --bs 96k --rw randwrite --verify crc32c ${flags}`)
    const writing = fio('a', '--fsync 32')
    await until('fio has started', async () => (await sh('ls a')).includes('fio'))
    const file = await open(join(home, 'c/unsaved'), 'w')
    await grid.kill(3)
    await file.write('survived')
    await expect(file.close()).rejects.toMatchObject({ code: 'EIO' })
    await Promise.all([
      expect(sh('ls c')).rejects.toThrow('Input/output error'),
      expect(sh('fs unmount c')).rejects.toThrow('cannot be saved now'),
      expect(writing.then(() => fio('b', '--verify_only'))).resolves.toContain('err= 0'),
    ])
    await grid.restart(3)
    await until('the data is saved', async () => (await sh('cat a/unsaved')) === 'survived')
    await sh('for mount in a b c; do fs unmount $mount; done')
  })
})
