import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { chmodSync, chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { keepGpusVisible } from '../../../migrations/data/002-keep-gpus-visible.ts'
import { Machine, until, type Outcome } from '../../support/machine.ts'
import { TestInternet, whyNoNamespaces, type TestHost } from '../../support/namespaces.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { writeSourcePackage, writeWheel } from '../../support/python-packages.ts'
import { makeMinimalRoot } from '../execution/minimal-root.ts'

// Alice sends jobs to a second host, where Bob (bubblewrap), Carol (unshare) and root each run a daemon. Both hosts are
// network namespaces, so their fixed ports conflict with nothing.

const PYTHON = '/usr/bin/python3'
const WORKERS = ['bob', 'carol', 'root'] as const
type Worker = (typeof WORKERS)[number]

describe.skipIf(NO_OWNERS || whyNoNamespaces())("another member's job", { timeout: 180_000 }, () => {
  let internet: TestInternet
  let grid: OwnersGrid
  let here: TestHost, there: TestHost
  let alice: Owner, bob: Owner, carol: Owner, root: Machine
  let received: string[]
  const children: ChildProcess[] = []

  const addressOf = ({ number }: TestHost): string => `192.0.2.${number}`
  const machineOf = (name: Worker): Machine => ({ bob, carol, root })[name]
  const at = (name: string): string => join(grid.installed, name)
  const on = (...names: string[]): string[] => ['--where', names.map((name) => `Name == "${name}-pc"`).join(' || ')]
  const run = (name: Worker, ...words: string[]): Promise<Outcome> => alice.run('run', ...on(name), ...words)
  const echoFrom = (host: string, port = 7000): string =>
    `${PYTHON} -c "import socket; s = socket.create_connection(('${host}', ${port})); s.send(b'echo'); print(s.recv(4).decode())"`

  async function outputOf(running: Promise<Outcome>): Promise<string> {
    const { status, stdout, stderr } = await running
    expect(status, stdout + stderr).toBe(0)
    return stdout
  }

  async function startServers({ through: [program, ...words] }: TestHost): Promise<string[]> {
    const child = spawn(program!, [...words, PYTHON, join(import.meta.dirname, 'servers.py'), '::', addressOf(here)])
    children.push(child)
    const lines: string[] = []
    createInterface(child.stdout).on('line', (line) => lines.push(line))
    await until('the servers listen', () => lines.shift() === 'ready')
    return lines
  }

  /** Returns a prefix for the second host, with a loopback resolver and further mounts. */
  function throughWith(...mounts: string[]): string[] {
    const script = [`${at('resolv.conf')} /etc/resolv.conf`, ...mounts].map((mount) => `mount --bind ${mount} && `)
    return [...there.through, 'unshare', '-m', 'sh', '-c', `${script.join('')}exec "$@"`, 'sh']
  }

  beforeAll(async () => {
    internet = new TestInternet()
    grid = new OwnersGrid()
    ;[here, there] = [internet.publicHost(), internet.publicHost()]
    ;[received] = await Promise.all([startServers(here), startServers(there)])
    writeFileSync(at('resolv.conf'), 'nameserver 127.0.0.1\n')
    for (const name of ['src', 'datasets', 'scratch']) {
      mkdirSync(at(name))
      chmodSync(at(name), 0o777)
    }
    makeMinimalRoot(at('images/little'))
    writeFileSync(at('images/little/etc/passwd'), 'root:x:0:0::/root:/bin/sh\n')
    const isolation = `{ addresses: [${addressOf(here)}, '2001:db8::${here.number}'] }`
    const config = `plugins: { aem: { cores: 2, lease: 5m, images: ${at('images')}, isolation: ${isolation} } }`
    const settings = { ROOST_LISTEN: addressOf(there), OWNERS_TOKEN: 'private' }
    // These two keep their user keys inside a system directory.
    const keysIn = (name: string): string => `user: /usr/src/${name}\n${config}`
    const src = `${at('src')} /usr/src`
    alice = await grid.add('alice', { through: here.through, settings: { ROOST_LISTEN: addressOf(here) }, config })
    bob = await grid.add('bob', { through: throughWith(src), settings, config: keysIn('bob') })
    carol = await grid.add('carol', {
      through: throughWith(src, '/bin/false /usr/bin/bwrap'),
      settings,
      config: keysIn('carol'),
    })
    root = new Machine({ ...settings, ROOST_NAME: 'root-pc' }, throughWith(`${at('passwd')} /etc/passwd`))
    root.configure(config)
    await root.up('--join', (await alice.json('invite', '--role', 'node')).ticket)
    for (const machine of [alice, bob, carol, root])
      await until('all nodes know each other', async () => (await machine.ask('/status')).nodes.alive === 4)
  }, 240_000)

  afterAll(async () => {
    for (const child of children) child.kill('SIGKILL')
    await root?.end()
    await grid.end()
    internet.end()
    expect([alice, bob, carol, root].flatMap(({ uncaught }) => uncaught)).toEqual([])
  })

  test.each(WORKERS)("sees only the files that %s shares, and none of the owner's processes", async (name) => {
    const owner = machineOf(name)
    writeFileSync(join(owner.home, 'diary'), 'private')
    writeFileSync(at('datasets/table'), 'shared\n')
    await owner.json('node', 'share', at('datasets'))
    expect(
      (await owner.ask('/aem/isolation', { type: 'path', path: at('scratch'), access: 'write' })).detail,
    ).toContain(name === 'carol' ? 'unshare' : 'bubblewrap')
    const hidden = [join(owner.home, 'diary'), owner.userDir, `/usr/src/${name}/user.key`]
    const useShares = `cat ${at('datasets/table')}; ! touch ${at('datasets/new')} && echo written >>${at(`scratch/${name}`)}`
    const script = `ls -d ${hidden.join(' ')}; ls ${owner.dataDir}; ls ../.. | wc -l; grep -l OWNERS_TOKEN= /proc/*/environ
      curl -s -o /dev/null -w '%{http_code}\\n' --unix-socket "$ROOST_SOCKET" -X POST http://roost/invite; ${useShares}`
    expect(await outputOf(run(name, '--container', 'little', useShares))).toBe('shared\n')
    expect(await outputOf(run(name, script))).toBe('plugins\n1\n403\nshared\n')
    expect(readFileSync(at(`scratch/${name}`), 'utf8')).toBe('written\nwritten\n')
    if (name !== 'root') expect(readFileSync(at(`src/${name}/user.key`), 'utf8')).toContain('KEY')
  })

  test.each(WORKERS)('has a user name and a passwd entry on the machine of %s', async (name) => {
    const script = `id -gn >/dev/null && echo $USER $(id -un) $OMP_NUM_THREADS && perl -e 'exit((getpwuid $<)[7] ne $ENV{HOME})'`
    const user = name === 'root' ? 'alice' : name
    expect(await outputOf(run(name, script))).toBe(`${user} ${user}\n`)
    expect(await outputOf(run(name, '--container', 'little', '--cores', '1', script))).toBe(`${user} ${user} 1\n`)
  })

  test.each(WORKERS)('keeps its cache on the machine of %s, where /dev/shm counts as memory', async (name) => {
    await outputOf(run(name, 'echo weights >"$XDG_CACHE_HOME/model"'))
    const script = `cat "$ROOST_CACHE/model"; perl -e 'print "x" x 1e6 for 1..100' >/dev/shm/big && sleep 100`
    const { status, stdout, stderr } = await run(name, '--container', 'little', '--memory-limit', '64MiB', script)
    expect([status, stdout]).toEqual([137, 'weights\n'])
    expect(stderr).toMatch(/out of memory: .*memory limit .. 64MiB/)
  })

  test.each(WORKERS)('reaches other machines, but not the one of %s', async (name) => {
    const client = readFileSync(join(import.meta.dirname, 'client.py'), 'utf8')
    const addresses = [addressOf(there), addressOf(here), `2001:db8::${here.number}`]
    expect(JSON.parse(await outputOf(run(name, '--', PYTHON, '-c', client, ...addresses)))).toEqual({
      remote: {
        name: true,
        large: true,
        ipv6: true,
        mapped: true,
        concurrent: true,
        sendmsg: true,
        sendto: true,
        connect: true,
      },
      closed: 'ECONNREFUSED',
      local: Array(8).fill('ECONNREFUSED'),
      own: true,
    })
    await until('the last upload has ended', () => received.length > 0)
    expect(received.pop()).toBe('10000000')
  })

  test('reaches a loopback port that the owner shares', async () => {
    await carol.json('node', 'share', 'localhost:7000')
    expect(await outputOf(run('carol', echoFrom('127.0.0.1')))).toBe('echo\n')
    expect(await carol.json('node', 'unshare', 'localhost:7000')).toMatchObject({ ports: [] })
  })

  test.each(['from', 'upload'])("cannot use stage.%s on the owner's loopback", async (field) => {
    const file = alice.write(
      'stage.yaml',
      `run: touch x\nretry: { node-loss: 0 }\nstage: { ${field}: { x: 'http://127.0.0.1:7000/x' } }`,
    )
    const { status, stderr } = await alice.run('submit', '--wait', ...on('bob'), file)
    expect(stderr).toContain('127.0.0.1 is this machine')
    expect(status).not.toBe(0)
  })

  test('runs with --here, and builds its environment in the same isolation', async () => {
    const cwd = join(alice.write('project/requirements.txt', '--no-index\n./package\n'), '..')
    writeSourcePackage(
      join(cwd, 'package'),
      `ls ${bob.dataDir}; ${echoFrom('127.0.0.1')}; ${echoFrom(addressOf(here))}`,
    )
    await outputOf(
      alice.runWith(
        { cwd },
        'run',
        ...on('bob'),
        '--here',
        '--env-from',
        'requirements.txt',
        'python -m built >result',
      ),
    )
    expect(readFileSync(join(cwd, 'result'), 'utf8')).toBe('plugins\necho\n')
  })

  test.each(['bob', 'root'] as const)('brings its venv to %s, where an edit causes no rebuild', async (name) => {
    const write = (path: string, text: string): string => alice.write(`for-${name}/${path}`, text)
    const cwd = join(write('.gitignore', '.venv\nout\nlinks\n'), '..')
    const edit = (word: string): string => write('app/__init__.py', `import hello\ndef main(): print('${word}')`)
    write(
      'setup.py',
      "import setuptools\nsetuptools.setup(name='app', packages=['app'], entry_points={'console_scripts': ['app=app:main']})",
    )
    write('job.sh', '#!/bin/bash -e\n#SBATCH -t 5\nsource .venv/bin/activate\napp >out/new\n')
    write('out/.gitkeep', '')
    edit('one')
    writeWheel(join(cwd, 'links'), 'hello', 'hello')
    const setup = `${PYTHON} -m venv .venv && .venv/bin/pip -q install --no-index links/* -e . &&
      git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm first && git rev-parse HEAD`
    const [program, ...words] = [...alice.asUser, 'sh', '-c', setup]
    const commit = execFileSync(program!, words, { cwd, env: alice.env, encoding: 'utf8' }).trim()
    const submit = ['submit', ...on(name), '--env-from', 'active', '--key', name]
    await outputOf(alice.runWith({ cwd }, ...submit, '--wait', 'job.sh'))
    expect(readFileSync(join(cwd, 'out/new'), 'utf8')).toBe('hello\none\n')
    edit('two')
    const id = (await outputOf(alice.runWith({ cwd }, ...submit, 'job.sh'))).trim()
    expect((await alice.json('show', id)).commit).toBe(commit)
    expect(await carol.json('show', id)).not.toHaveProperty('commit')
    for (const flags of [[], ['--here']]) {
      const again = await alice.runWith({ cwd }, 'run', ...on(name), ...flags, '--env-from', 'venv:.venv', 'app')
      expect(again).toMatchObject({ stdout: 'hello\ntwo\n', stderr: expect.not.stringContaining('built the') })
    }
    expect((await alice.run('show', '@last')).stdout).toContain(`${commit} (with uncommitted changes)`)
  })

  test('runs MPI across machines, and across nodes that share one', async () => {
    execFileSync('mpicc', ['-o', at('datasets/sum'), join(import.meta.dirname, 'sum.c')])
    for (const owner of [alice, bob, carol])
      await owner.ask('/aem/isolation', { type: 'path', path: at('datasets'), access: 'read' })
    for (const [submitter, nodes] of [
      [carol, ['alice', 'bob']],
      [bob, ['bob', 'carol']],
    ] as const) {
      const options = [...on(...nodes), '--nodes', '2', '--tasks', '2', '--time', '2m']
      expect(await outputOf(submitter.run('run', ...options, `mpirun ${at('datasets/sum')}`))).toContain('sum 3')
    }
  })

  test('serves ports and exec sessions, also after a suspension and a daemon restart', async () => {
    const publication = JSON.stringify({ name: 'web', endpoints: ['tcp://127.0.0.1:7000'] })
    const script = `echo page >index.html; ${PYTHON} -m http.server 8000 & ${PYTHON} -m http.server -b 127.0.0.1 7000 &
      curl --unix-socket "$ROOST_SOCKET" http://roost/applications -H content-type:application/json -d '${publication}'; wait`
    const { id } = await alice.json('submit', ...on('bob'), alice.write('web.yaml', JSON.stringify({ run: script })))
    const untilServed = (url: string): Promise<void> =>
      until(
        `${url} is served`,
        () =>
          execFileSync('env', [...here.through, 'sh', '-c', `curl -sm 20 --noproxy '*' ${url} || true`], {
            encoding: 'utf8',
          }) === 'page\n',
      )
    await untilServed(`${addressOf(there)}:8000`)
    await until('the service is published', () => alice.ask('/applications/web').then(Boolean, () => false))
    void alice.runWith({ onSpawn: (child) => children.push(child) }, 'app', 'connect', 'web', '9000')
    await untilServed('127.0.0.1:9000')
    expect(
      await outputOf(
        alice.run(
          'exec',
          id,
          '--',
          'sh',
          '-c',
          `ls ${bob.dataDir}; curl -s 127.0.0.1:7000; ${echoFrom('server.test.')}`,
        ),
      ),
    ).toBe('plugins\npage\necho\n')
    await outputOf(alice.run('suspend', id))
    await outputOf(alice.run('resume', id))
    await untilServed(`${addressOf(there)}:8000`)
    await bob.kill(bob.daemon!)
    await untilServed(`${addressOf(there)}:8000`)
    // From here on, Bob's node looks like one that the first release created.
    await keepGpusVisible(bob.dataDir)
    chownSync(join(bob.dataDir, 'plugins/aem/defaults.json'), bob.uid, bob.uid)
    await grid.start(bob)
    await untilServed('127.0.0.1:9000')
    await outputOf(alice.run('cancel', id))
  })

  test('is isolated on a node of the first release too', async () => {
    expect(await outputOf(run('bob', `test -e ${bob.dataDir}/node.key; echo $?`))).toBe('1\n')
  })

  test('runs under a fixed account, or else a pooled one', async () => {
    expect((await root.run('node', 'account', 'alice', 'root')).stderr).toContain('cannot run as root')
    writeFileSync(at('passwd'), `visitor:x:${carol.uid + 20}:${carol.uid + 21}::/:/bin/sh\n`, { flag: 'a' })
    await root.json('node', 'account', 'alice', 'visitor')
    for (const options of [[], ['--container', 'little']])
      expect(await outputOf(run('root', ...options, 'echo $USER $(id -u) $(id -G)'))).toBe(
        `visitor ${carol.uid + 20} ${carol.uid + 21}\n`,
      )
    await root.json('node', 'account', 'alice', '--pool')
    expect(await outputOf(run('root', 'id -u'))).toBe('1900000000\n')
  })

  test('waits for a node that cannot isolate, until its owner opts out', async () => {
    // Both tools fail, as they do if user namespaces are forbidden. Only the test's own `unshare -m` works.
    mkdirSync(at('tools'))
    for (const name of ['bwrap', 'unshare'])
      writeFileSync(at(`tools/${name}`), '#!/bin/sh\n[ "$1" = -m ] && exec /usr/bin/unshare "$@"', { mode: 0o755 })
    const dave = await grid.user('dave', {
      through: throughWith(`${at('tools')} /usr/src`),
      settings: { ROOST_LISTEN: addressOf(there), PATH: '/usr/src:/usr/bin:/bin' },
    })
    const reason = "runs only its owner's jobs, because it cannot isolate"
    expect((await dave.run('join', (await alice.json('invite')).ticket)).stderr).toContain(reason)
    expect((await dave.run('doctor')).stdout).toContain(reason)
    expect(await outputOf(dave.run('run', ...on('dave'), 'echo own'))).toBe('own\n')
    await until('Alice knows the node', async () => JSON.stringify(await alice.ask('/nodes')).includes('dave-pc'))
    const { id } = await alice.json('submit', ...on('dave'), alice.write('id.yaml', 'run: id'))
    await until('why gives the reason', async () => (await alice.run('why', id)).stdout.includes(reason))
    await dave.json('node', 'isolation', 'off')
    await outputOf(alice.run('wait', id))
  })
})
