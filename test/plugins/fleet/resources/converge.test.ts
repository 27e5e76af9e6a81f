import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, test } from 'vitest'
import { PROTOCOL_VERSION } from '../../../../overlay/index.ts'
import { resumeServices } from '../../../../plugins/fleet/resources/index.ts'
import { defaultPackagesDir } from '../../../../plugins/fleet/service/resources/api.ts'
import { describeProcess } from '../../../../node/client/index.ts'
import { archiveOf, Home, prints, sourceAt } from './support.ts'

const SERVICE = { start: 'touch up; cat conf >>starts', stop: 'rm up', status: 'test -e up', watch: ['~/conf'] }
const serving = (content: string, service = {}): object => ({
  files: { '~/conf': { content } },
  services: { web: { ...SERVICE, ...service } },
})

test.each([
  [{ packages: { '-oAPT::x': 'present' } }, 'packages.-oAPT::x'],
  [{ packages: { 'htop-': 'present' } }, 'packages.htop-'],
  [{ packages: { htop: 'latest' } }, 'expected present or absent'],
  [{ packages: { tool: { from: 'apps:/tool.tgz' } } }, 'must be given together'],
  [{ packages: { roost: 'absent' } }, 'can only be upgraded'],
  [{ files: { '~/a/../b': { content: '' } } }, 'files.~/a/../b'],
  [{ files: { '~/a': { mode: '600' } } }, 'exactly one of'],
  [{ services: { web: { start: 'true' } } }, 'expected all of'],
  [{ services: { web: SERVICE } }, '`watch` names ~/conf'],
  [{ labels: { enrolled: true } }, 'labels.enrolled'],
  [{ settings: { plugins: { aem: { isolation: false } } } }, 'isolation'],
  [{ settings: { plugins: { aem: { kerberos: { members: {} } } } } }, 'kerberos'],
])('rejects %j', async (profile, message) => {
  const home = new Home()
  await expect(home.apply(profile)).rejects.toThrow(message)
  expect(home.sh('ls -A')).toBe('')
})

describe('files', () => {
  test('are replaced atomically, and restored when they leave the profile', async () => {
    const home = new Home()
    home.sh('mkdir etc; cd etc; echo mine >a; chmod 640 a; ln a held; ln -s held b; echo old >c')
    const listing = 'cd etc; stat -c "%N %a" *; cat *'
    const before = home.sh(listing)
    const odd = '~/etc/$(false) "\\n'
    const files = { '~/etc/a': { content: '1' }, '~/etc/b': { content: '' }, '~/etc/c': 'absent', [odd]: { link: 'a' } }
    expect(await home.drift({ files })).toHaveLength(4)
    expect([home.sh(listing), home.sh('ls -A')]).toEqual([before, 'etc'])

    await home.apply({ files })
    expect(home.sh('cd etc; stat -c %a a b; cat held a; test ! -e c')).toBe('640\n644\nmine\n1')
    expect(await home.apply({ files })).toEqual([])
    const stricter = { files: { ...files, '~/etc/a': { content: '1', mode: '600' } } }
    expect(await home.apply(stricter)).toEqual(['files ~/etc/a: mode 0640 -> mode 0600'])

    await home.apply({})
    expect(home.sh(listing)).toBe(before)
  })

  test('keep a local edit when they are replaced or removed', async () => {
    const home = new Home()
    const write = (content: string) => home.apply({ files: { '~/a': { content } } })
    await write('1')
    home.sh('echo first >a')
    await write('2')
    await write('3')
    expect(home.sh('cat data/resources/edited/~/a; echo second >a')).toBe('first')
    expect(await home.apply({})).toContainEqual(expect.stringContaining('was edited on this machine'))
    expect(home.sh('test ! -e a; cat data/resources/edited/~/a')).toBe('second')
  })

  test('keep an original that has two names, one of them through a new link', async () => {
    const home = new Home()
    home.sh('mkdir v2; echo mine >v2/a')
    await home.apply({ files: { '~/app': { link: 'v2' }, '~/app/a': { content: '1' }, '~/v2/a': { content: '1' } } })
    await home.apply({})
    expect(home.sh('test ! -e app; cat v2/a')).toBe('mine')
  })

  test('are not restored if they could not be changed', async () => {
    const home = new Home()
    home.sh('echo old >a; mkdir bin; ln -s /bin/false bin/mv')
    home.machine.env['PATH'] = `${home.at('bin')}:${process.env['PATH']}`
    await expect(home.apply({ files: { '~/a': { content: '1' } } })).rejects.toThrow('exited with 1')
    home.sh('echo new >a')
    expect([await home.apply({}), home.sh('cat a')]).toEqual([[], 'new'])
  })

  test("do not reveal the hash of an owner's file", async () => {
    const home = new Home()
    home.sh('echo secret >private')
    const files = { '~/a': { from: home.at('private'), sha256: '0'.repeat(64) } }
    await expect(home.apply({ files })).rejects.toThrow('has another SHA-256,')
  })

  test("never replace a directory or roost's own data, and hide no other drift", async () => {
    const home = new Home()
    home.sh('mkdir data dir; ln -s data alias')
    await expect(home.apply({ files: { '~/dir': 'absent' } })).rejects.toThrow('neither a regular file nor a link')
    await expect(home.apply({ files: { '~/alias/new/x': { content: '' } } })).rejects.toThrow(
      "only the machine's owner",
    )
    expect(await home.drift({ files: { '~/dir': 'absent' }, labels: { Rack: 1 } })).toHaveLength(2)
  })

  test('are downloaded, and used only if the hash matches', async () => {
    const home = new Home()
    home.sh('echo good >served')
    await using server = createServer((_, response) => response.end(readFileSync(home.at('served'))))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const from = `http://127.0.0.1:${(server.address() as AddressInfo).port}/file`
    const profile = { files: { '~/file': { ...sourceAt(home.at('served')), from } } }
    await home.apply(profile)
    expect(home.sh('cat file; echo edited >file; echo other >served')).toBe('good')
    await expect(home.apply(profile)).rejects.toThrow('but the profile expects')
    expect(home.sh('cat file')).toBe('edited')
  })
})

describe('services', () => {
  test('restart once for each change, even if the change was interrupted', async () => {
    const home = new Home()
    for (const content of ['a', 'a', 'b']) await home.apply(serving(content))
    const crash = new AbortController()
    await expect(home.apply(serving('c'), { signal: crash.signal, audit: () => crash.abort() })).rejects.toThrow(
      'aborted',
    )
    expect(await home.drift(serving('c'))).toEqual(['web: older than ~/conf'])
    await home.apply(serving('c'))
    expect(home.sh('cat starts')).toBe('abc')
  })

  test.each([true, false])('are left as they were found (running: %s)', async (wasRunning) => {
    const home = new Home()
    home.sh(`printf mine >conf; ${wasRunning ? 'touch up' : ''}`)
    await home.apply(serving('a'))
    await home.apply({})
    expect([existsSync(home.at('up')), home.sh('cat starts')]).toEqual([wasRunning, wasRunning ? 'amine' : 'a'])
  })

  test('are stopped even if they hang', async () => {
    const home = new Home()
    await home.apply(serving('a', { stop: 'rm up || rm hung' }))
    home.sh('mv up hung')
    await home.apply({})
    expect(home.sh('ls')).toBe('data\nstarts')
  })

  test('start again after a reboot, but not after a restart of the daemon', async () => {
    const home = new Home()
    await home.apply(serving('a'))
    home.sh('rm up')
    await resumeServices(home.machine, home.options)
    expect(await home.drift(serving('a'))).toEqual(['web: not running'])
    home.sh(`sed -i 's/"boot":"/&earlier/' data/resources/state.json`)
    await resumeServices(home.machine, home.options)
    expect(home.sh('cat starts')).toBe('aa')
  })

  test('fail with the output of their command, and are killed on cancellation', async () => {
    const home = new Home()
    await expect(home.apply(serving('a', { start: 'echo port in use; exit 3' }))).rejects.toThrow(
      'web exited with 3: port in use',
    )
    const cancel = new AbortController()
    const applying = home.apply(serving('a', { start: 'sleep 600 & echo $! >new; mv new pid; wait' }), {
      signal: cancel.signal,
    })
    await expect.poll(() => existsSync(home.at('pid')), { timeout: 30_000 }).toBe(true)
    cancel.abort()
    await expect(applying).rejects.toThrow('aborted')
    await expect.poll(() => describeProcess(Number(home.sh('cat pid'))), { timeout: 30_000 }).toBeUndefined()
  })

  test('run no command unless the owner allows them', async () => {
    const home = new Home()
    const [profile, options] = [serving('a', { status: 'touch ran' }), { allows: (kind: string) => kind === 'files' }]
    expect(await home.apply(profile, options)).toContain('skipped services *: not allowed by the owner')
    expect(await home.drift(profile, options)).toEqual(['*: not allowed by the owner'])
    expect(home.sh('ls')).toBe('conf\ndata')
  })
})

describe('archives', () => {
  test('are upgraded, repaired and removed, and survive a broken successor', async () => {
    const home = new Home()
    const withTool = (version: string, path: string): object => ({
      packages: { tool: { version, ...archiveOf(home.path, { [path]: prints(version) }) } },
      services: { web: { ...SERVICE, start: 'touch up; tool >>starts', watch: ['tool'] } },
    })
    await home.apply(withTool('1', 'tool-1/bin/tool'))
    const second = withTool('2', 'bin/tool')
    await home.apply(second)
    expect(home.managed.software).toEqual(['tool', 'tool/2'])
    home.sh('echo false >>packages/tool/bin/tool; echo this is no archive >bad.tgz')
    expect(await home.drift(second)).toEqual(['tool: bin/tool was changed'])
    await home.apply(second)
    await expect(home.apply({ packages: { tool: sourceAt(home.at('bad.tgz')) } })).rejects.toThrow('tar exited')
    expect(home.sh('cat starts; packages/tool/bin/tool; ls packages/.builds | wc -l')).toBe('1\n2\n2\n2\n1')
    await home.apply({})
    expect([home.sh('find packages -mindepth 1'), home.managed]).toEqual(['packages/.builds', {}])
  })

  test("never replace the owner's own file", async () => {
    const home = new Home()
    home.sh('mkdir packages; echo mine >packages/tool')
    const tool = archiveOf(home.path, { 'bin/tool': '' })
    await expect(home.apply({ packages: { tool } })).rejects.toThrow('roost did not install it')
    expect(home.sh('cat packages/tool')).toBe('mine')
  })

  test('are installed where jobs can see them, also in a context', () => {
    const hidden = ['/d/roost', '/d/roost-contexts']
    expect(defaultPackagesDir('/d/roost', hidden)).toBe('/d/roost-packages')
    expect(defaultPackagesDir('/d/roost-contexts/lab', hidden)).toBe('/d/roost-contexts-lab-packages')
  })

  test('replace roost only with a version that runs and can be managed', async () => {
    const home = new Home()
    home.sh('mkdir -p lib/roost; echo old >lib/roost/roost')
    const upgrade = (text: string, manifest: object = { protocolVersion: PROTOCOL_VERSION }): object => ({
      packages: {
        roost: archiveOf(home.path, {
          'roost-2/lib/roost/roost': text,
          'roost-2/lib/roost/package.json': JSON.stringify(manifest),
        }),
      },
    })
    await expect(home.apply(upgrade('#!/bin/false'))).rejects.toThrow('the new roost exited with 1')
    await expect(home.apply(upgrade(prints('0.0.1')))).rejects.toThrow('no working fleet plugin')
    for (const manifest of [{ version: '0.4.0' }, { protocolVersion: PROTOCOL_VERSION + 1 }])
      await expect(home.apply(upgrade(prints('new "$@"'), manifest))).rejects.toThrow('has protocol version')
    await home.apply(upgrade(prints('new "$@"')))
    expect(home.sh('lib/roost/roost; cat lib/roost.previous/roost')).toBe('new\nold')
  })
})
