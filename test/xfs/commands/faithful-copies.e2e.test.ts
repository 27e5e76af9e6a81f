import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { EXIT } from '../../../overlay/index.ts'
import { Machine } from '../../support/machine.ts'
import { describeTree, shell, VARIED_TREE } from '../local-trees.ts'

/** What copies keep, through the CLI and one real daemon with a small store. */

const MIB = 1_048_576
const ANN = '12D3KooWGRUfUR2hCv2bGjBv8fbAaBsGXG8ojuyTvyJjjbqSJBHe'
const BOB = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'

let machine: Machine
const local = (path: string): string => join(machine.home, path)
const sh = (script: string): string => shell(machine.home, script)
const fs = (line: string): Promise<any> => machine.json('fs', ...line.split(' '))
const entryOf = (volume: string, path: string): Promise<any> =>
  machine.ask(`/xfs/volumes/${volume}/entry?isLink=true&path=${path}`)

beforeAll(async () => {
  machine = new Machine()
  machine.configure('plugins:\n  xfs: { store: 48MiB }\n')
  await machine.up()
  for (const volume of ['v', 'w', 'x']) await fs(`mk ${volume}`)
  mkdirSync(local('tree'))
  shell(local('tree'), VARIED_TREE)
  await fs('put -r tree v:/')
})
afterAll(() => {
  sh('chmod -R u+w .')
  return machine.end()
})

test('put, cp, mv, sync and get keep times, modes, links, hard links and holes', async () => {
  await fs('cp -r v:/tree v:/copy')
  await fs('mv v:/copy w:/moved')
  await fs('sync w:/moved/ v:/synced')
  await fs('get -r v:/synced back')
  expect(describeTree(local('back'))).toEqual(describeTree(local('tree')))
  for (const name of ['hole', 'sparse']) expect(statSync(local(`back/${name}`)).blocks).toBeLessThan(200)
})

test('a second put leaves unchanged files alone and carries a changed mode, and get follows', async () => {
  const before = await entryOf('v', '/tree/sub/one')
  await fs('get -r v:/tree again/')
  sh('chmod 700 tree/run.sh')
  expect(await fs('put -r tree v:/')).toMatchObject({ bytes: 0 })
  expect(await entryOf('v', '/tree/sub/one')).toEqual(before)
  expect(await fs('get -r v:/tree again/')).toMatchObject({ bytes: 0 })
  expect(describeTree(local('again/tree'))).toEqual(describeTree(local('tree')))
})

test('put notices other contents of the same size and time, also in an encrypted volume', async () => {
  await fs('mk vault --encrypted')
  sh('echo 1 >one; echo 2 >two; touch -r one two')
  const sent = []
  for (const name of ['one', 'one', 'two']) sent.push((await fs(`put ${name} vault:/f`)).bytes)
  expect(sent).toEqual([2, 0, 2])
})

test('put does not link to a copy that a later source has overwritten', async () => {
  sh('mkdir first second; echo 1 >first/same; echo 22 >second/same; ln first/same linked')
  await fs('put first/same second/same linked w:/')
  expect(await entryOf('w', '/linked')).toMatchObject({ sizeBytes: 2, linksCount: 1 })
})

test('get does not take two versions of a file for hard links', async () => {
  sh('mkdir versions; echo old >versions/a; ln versions/a versions/b; echo newer >newer')
  await fs('put -r versions w:/')
  await fs('snap make w old')
  await fs('put newer w:/versions/b')
  await fs('get w:/.snap/old/versions/a w:/versions/b both/')
  expect(sh('cat both/a both/b')).toBe('old\nnewer\n')
})

test('get copies the rest of a tree after a conflict, and fails with the code of that conflict', async () => {
  sh('mkdir -p pair taken/pair; echo 1 >pair/a; echo 2 >pair/b; echo mine >taken/pair/a')
  await fs('put -r pair w:/')
  const { status, stderr } = await machine.run('--json', 'fs', 'get', '-r', 'w:/pair', 'taken')
  expect([status, JSON.parse(stderr).code]).toEqual([EXIT.conflict, 'CONFLICT'])
  expect(sh('cat taken/pair/*')).toBe('mine\n2\n')
})

test('sync lists its changes, takes its filters in order, and deletes a local name that is not UTF-8', async () => {
  sh(
    String.raw`mkdir listed; touch listed/$'caf\xe9' listed/kept; printf '\xef\xbb\xbf# notes\r\n\r\n+ caf*\r\n*\r\n' >patterns`,
  )
  const words = 'fs sync --delete --include one --exclude-from patterns v:/tree/sub/ listed'.split(' ')
  for (const flag of ['-n', '-v'])
    expect((await machine.run(...words, flag)).stdout).toBe('create   one\nmetadata ./\ndelete   caf\\xe9\n')
  expect(readdirSync(local('listed'))).toEqual(['kept', 'one'])
  await expect(fs('sync --delete v:/tree/sub/ v:/tree')).rejects.toThrow('overlap')
})

test('snap restore, cp -a, mv and an archive keep owners, groups, attributes and ACLs', async () => {
  sh('mkdir -p p/d; echo x >p/d/f; ln p/d/f p/d/hard; echo y >p/other')
  await fs('put -r p v:/')
  await fs(`group v lab ${ANN}`)
  for (const change of [
    { type: 'set', group: 'lab' },
    { type: 'set-access', changes: [{ of: 'member', member: ANN, rights: 0, isDefault: true }] },
  ])
    await machine.ask('/xfs/volumes/v/changes', { ...change, path: '/p/d' })
  for (const path of ['/p/d', '/p/d/f'])
    for (const change of [
      { type: 'set-attributes', given: { run: '7' } },
      { type: 'set', owner: ANN },
    ])
      await machine.ask('/xfs/volumes/v/changes', { ...change, path })
  const describe = (volume: string, top: string): Promise<unknown> =>
    Promise.all(
      ['', '/f', '/hard'].map(async (path) => ({
        attributes: {},
        members: {},
        ...(await entryOf(volume, top + path)),
        inode: 0,
        version: 0,
        changedMs: 0,
      })),
    )
  const original = await describe('v', '/p/d')
  await fs('snap make v s')
  await fs('mv v:/p w:/')
  expect(await describe('w', '/p/d')).toEqual(original)
  await fs('export w:/p p.tgz')
  await fs('import p.tgz x')
  expect(await describe('x', '/d')).toEqual(original)
  expect(await machine.ask('/xfs/volumes/x/groups/lab')).toEqual({ members: [ANN] })
  await fs('cp -a v:/.snap/s/p/d v:/archived')
  expect(await describe('v', '/archived')).toEqual(original)
  await fs('snap restore v s /p/d')
  expect(await describe('v', '/p/d')).toEqual(original)
  await expect(entryOf('v', '/p/other')).rejects.toMatchObject({ code: 'ENOENT' })
  await fs('attr v:/p/d/f run=8')
  expect(await fs('snap restore --delete v s')).toMatchObject({ createdCount: 1, deletedCount: 3, bytes: 0 })
  expect(await describe('v', '/p/d')).toEqual(original)
})

test('acl --remove-all removes both ACLs, and does not leave the mask as the rights of a group', async () => {
  await fs('mkdir v:/plain')
  await fs(`acl v:/plain user:${ANN}:rwx default:user:${ANN}:rwx`)
  await fs('acl --remove-all v:/plain')
  expect(await entryOf('v', '/plain')).toMatchObject({ mode: 0o755 })
  expect(await entryOf('v', '/plain')).not.toHaveProperty('defaults')
  await fs(`acl v:/plain default:user:${ANN}:rwx`)
  await fs(`acl --remove-all v:/plain default:user:${ANN}:r`)
  expect(await entryOf('v', '/plain')).toMatchObject({ defaults: { members: { [ANN]: 4 } } })
})

test.each([
  ['directory', ['/d']],
  ['files', ['/d/a', '/d/b']],
])('snap restore of %s gives databases only the journals that they had', async (volume, paths) => {
  sh(
    `mkdir ${volume}; cd ${volume}; mkdir d e; echo old | tee d/a d/b d/b-wal; echo new | tee e/a-wal e/b e/b-wal e/c-wal`,
  )
  await fs(`mk ${volume}`)
  await fs(`put -r ${volume}/d ${volume}:/`)
  await fs(`snap make ${volume} s`)
  await fs(`sync --checksum ${volume}/e/ ${volume}:/d`)
  const restore = (...flags: string[]) => machine.run('fs', 'snap', 'restore', ...flags, volume, 's', ...paths)
  expect(await restore('--dry-run')).toMatchObject({ status: 0, stderr: expect.stringMatching(/would keep .*a-wal/) })
  expect(await restore()).toMatchObject({ status: 0, stderr: expect.stringMatching(/kept .*a-wal.replaced/) })
  expect(await restore()).toMatchObject({ status: 0, stderr: expect.not.stringContaining('kept') })
  await fs(`sync ${volume}:/d/ ${volume}/got`)
  const kept = volume === 'files' ? ['b-wal.replaced:new'] : []
  expect(sh(`cd ${volume}/got; grep . *`).trim().split('\n').sort()).toEqual(
    ['a:old', 'a-wal.replaced:new', 'b:old', 'b-wal:old', 'c-wal:new', ...kept].sort(),
  )
})

test.each([
  ['sync', 'sync wal/new/d/ TO', 'volume'],
  ['sync-file', 'sync --delete wal/new/d/a TO/a', 'volume'],
  ['put', 'put wal/new/d/a wal/new/d/b wal/new/d/b-wal TO', 'volume'],
  ['cp', 'cp -r v:/wal/new/d/. TO', 'volume'],
  ['import', 'import wal/new.tar TO', 'volume'],
  ['sync-down', 'sync v:/wal/new/d/ TO', 'disk'],
  ['get', 'get -r --force v:/wal/new/d/. TO', 'disk'],
])('%s moves aside the journals of a database that it replaces', async (name, line, side) => {
  sh(`mkdir -p wal/old wal/new/d; cd wal; echo old | tee old/a old/a-wal old/a-1 old/b old/b-wal old/c-wal
    cd new/d; echo newer | tee a a-1 b b-wal; tar cf ../../new.tar b-wal b a a-1`)
  await fs('sync wal v:/')
  const to = side === 'volume' ? `v:/wal-${name}` : `wal-${name}`
  await fs(`sync ${side === 'volume' ? '' : 'v:/'}wal/old/ ${to}`)
  expect(await machine.run('fs', ...line.replace('TO', to).split(' '))).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/kept .*a-wal as .*a-wal.replaced/),
  })
  if (side === 'volume') await fs(`sync ${to}/ wal-${name}`)
  expect(sh(`cd wal-${name}; LC_ALL=C ls | xargs`).trim()).toBe('a a-1 a-wal.replaced b b-wal c-wal')
})

test('sync leaves the journal of a database that it does not replace, and a dry run only names it', async () => {
  sh('mkdir live; echo 1 >live/a')
  await fs('sync live v:/')
  await fs('put live/a v:/live/a-wal')
  expect((await machine.run('fs', 'sync', 'live', 'v:/')).stderr).not.toContain('a-wal')
  sh('echo 22 >live/a')
  expect((await machine.run('fs', 'sync', '--dry-run', 'live', 'v:/')).stderr).toMatch(/would keep .*a-wal/)
  expect(await entryOf('v', '/live/a-wal')).toMatchObject({ type: 'file' })
})

test('the hint of an undelete that exceeds the quota can be followed', async () => {
  sh('echo earlier >earlier; echo later >later')
  await fs('mk tight --quota 10B')
  for (const name of ['earlier', 'later']) await fs(`put --force ${name} tight:/f`)
  const { stderr } = await machine.run('fs', 'undelete', 'tight:/f')
  expect(stderr).toMatch(/fs policy tight --quota SIZE.*--list and --id/s)
  await fs('rm tight:/f')
  await fs(`undelete tight:/f --id ${(await fs('undelete --list tight:/f')).entries.at(-1).id}`)
  expect((await machine.run('fs', 'cat', 'tight:/f')).stdout).toBe('earlier\n')
})

test.each([
  ['put', 'put -r open/d v:/TO'],
  ['sync', 'sync open/d v:/TO'],
  ['cp-within', 'cp -r v:/open/d v:/TO'],
  ['cp-between', 'cp -r w:/open/d v:/TO'],
  ['import', 'import open.tar v:/TO'],
  ['import-export', 'import exported.tar v:/TO'],
])('%s gives nobody more access to the entries that it updates', async (top, command) => {
  sh(`rm -rf open; mkdir -p open/d/sub; cd open/d; echo old | tee private shared linked run`)
  sh('chmod -R u=rwX,go=rX open')
  await fs(`sync open/ v:/${top}`)
  await fs(`group v pi ${ANN}`)
  const change = (name: string, fields: object): Promise<unknown> =>
    machine.ask('/xfs/volumes/v/changes', { path: `/${top}/d/${name}`, ...fields })
  for (const [name, mode] of Object.entries({ '': 0o750, sub: 0o700, private: 0o600, shared: 0o640, run: 0o640 }))
    await change(name, { type: 'set', mode, ...(name === '' && { group: 'pi' }) })
  await change('linked', { type: 'set', mode: 0o600 })
  await machine.ask('/xfs/volumes/v/changes', { type: 'link', from: `/${top}/d/linked`, to: `/${top}/d/other-name` })
  const describe = (): Promise<any[]> =>
    Promise.all(
      ['', 'sub', 'private', 'shared', 'linked', 'run'].map(async (name) => {
        const { mode, group, members } = await entryOf('v', `/${top}/d/${name}`)
        return { name, mode, group, members }
      }),
    )
  const before = await describe()
  sh('cd open/d; echo newer | tee private shared linked; chmod a+x run; tar -C .. -cf ../../open.tar d')
  for (const volume of ['v', 'w']) await fs(`sync -a open ${volume}:/`)
  await fs('export --force v:/open exported.tar')
  await fs(command.replace('TO', top))
  expect(await describe()).toEqual(before.with(-1, { ...before.at(-1), mode: 0o750 }))
  expect(await entryOf('v', `/${top}/d/linked`)).toMatchObject({ sizeBytes: 6, linksCount: 1 })
})

test('sync says how many stricter modes it has kept, and widens them with -a', async () => {
  sh('mkdir -m 755 closed; echo x >closed/f; chmod 644 closed/f')
  await fs('sync closed w:/')
  await fs('chmod -R go= w:/closed')
  const { stderr } = await machine.run('fs', 'sync', 'closed', 'w:/')
  expect(stderr).toMatch(/0 updated.*\n.*stricter permissions on 2 entries.*-a\n$/)
  await fs('sync -a closed w:/')
  expect(await entryOf('w', '/closed/f')).toMatchObject({ mode: 0o644 })
  for (const command of [`group w lab ${ANN}`, 'chgrp -R lab w:/closed', 'chmod -R g+w w:/closed', 'sync closed w:/'])
    await fs(command)
  expect(await entryOf('w', '/closed/f')).toMatchObject({ mode: 0o664 })
})

test.each([
  ['shut', 'snap make shut s', 'snap restore shut s'],
  ['packed', 'export packed packed.tar', 'import packed.tar packed'],
])('a restore opens existing entries to more members only with -a: %s', async (volume, save, restore) => {
  sh(`mkdir -p ${volume}/{d,group,acl}; cd ${volume}; echo old | tee mode tight first {group,acl}/f; ln first second`)
  sh(`chmod -R u=rwX,go=rX ${volume}; chmod 640 ${volume}/{tight,group/f}`)
  const run = async (...commands: string[]): Promise<void> => {
    for (const command of commands) await fs(command.replaceAll('shut', volume))
  }
  await run('mk shut --shared', 'sync shut/ shut:/', `group shut lab ${ANN}`, `group shut pi ${BOB}`)
  await run('chgrp lab shut:/group', save, 'rm shut:/first shut:/group/f', 'chgrp pi shut:/group')
  await run('chmod go= shut:/mode shut:/d shut:/second', `acl shut:/acl user:${ANN}:-`, 'chmod 666 shut:/tight')
  const names = ['mode', 'd', 'second', 'group/f', 'tight']
  const modes = (): Promise<number[]> =>
    Promise.all(names.map(async (name) => (await entryOf(volume, `/${name}`)).mode))
  expect((await machine.run('fs', ...restore.split(' '))).stderr).toMatch(/stricter permissions.*-a\n$/)
  expect(await modes()).toEqual([0o600, 0o700, 0o600, 0o600, 0o640])
  expect(await entryOf(volume, '/acl')).toMatchObject({ members: { [ANN]: 0 } })
  await fs(`${restore} -a`)
  expect(await modes()).toEqual([0o644, 0o755, 0o644, 0o640, 0o640])
  expect(await entryOf(volume, '/group/f')).toMatchObject({ group: 'lab' })
})

test.each([
  ['cp -r', 'v'],
  ['cp -r', 'x'],
  ['sync', 'v'],
  ['sync', 'x'],
])('%s into %s does not open a directory to those whom its source shuts out', async (command, volume) => {
  const name = `denied-${command.slice(0, 2)}-${volume}`
  const [from, to] = [`v:/${name}`, `${volume}:/${name}-copy`]
  for (const line of [`group v board ${BOB}`, `group ${volume} lab ${ANN}`]) await fs(line)
  await fs(`mkdir -p ${from}/acl ${from}/group ${from}/plain ${to}`)
  await fs(`touch ${from}/acl/f ${from}/group/f ${from}/plain/f`)
  await fs(`acl ${from}/acl user:${ANN}:-`)
  for (const line of [`chgrp board ${from}/group`, `chmod 640 ${from}/group/f ${from}/plain/f`, `chgrp lab ${to}`])
    await fs(line)
  await fs(`${command} ${from} ${to}`)
  const reads = async (directory: string): Promise<boolean> => {
    const { readers } = await fs(`access ${to}/${name}/${directory}/f`)
    return (readers.find(({ member }: any) => member === ANN) ?? readers.at(-1)).mayRead
  }
  await fs(`chmod 755 ${volume}:/`)
  expect(await Promise.all(['acl', 'group', 'plain'].map(reads))).toEqual([false, false, true])
  await fs(`chmod 700 ${volume}:/`)
})

test('acl and chgrp refuse a file, and with -R share all but the private ones', async () => {
  for (const line of ['mk team --shared', 'mkdir team:/d', 'touch team:/d/open team:/d/own', 'chmod 600 team:/d/own'])
    await fs(line)
  await fs(`group team lab ${BOB}`)
  for (const line of [`acl team:/d/own user:${ANN}:r`, 'chgrp lab team:/d/own'])
    await expect(fs(line)).rejects.toThrow('a file has the group and ACL of its directory')
  const { stderr } = await machine.run('fs', 'acl', '-R', 'team:/d', `user:${ANN}:rwX`)
  expect(stderr).toContain('the mode of 1 file withholds')
  const accessOf = async (name: string) => (await machine.run('fs', 'access', `team:/d/${name}`)).stdout
  expect(await accessOf('open')).toMatch(/ yes +yes +is in the ACL\neveryone else +yes +no /)
  expect(await accessOf('own')).toMatch(/ no +no +is in the ACL/)
  const { stdout } = await machine.run('fs', 'ls', '-l', 'team:/', 'team:/d')
  expect(stdout).toMatch(/^team:\/:\n.*\ndrwxrwxr-x\+ .* d\n\nteam:\/d:\n.*\n-rw-rw-r-- .* open\n-rw------- .* own\n$/)
})

test('mv does not open a directory that it merges into, and keeps the emptied source', async () => {
  for (const line of ['mkdir v:/merged w:/merged', 'touch v:/merged/new w:/merged/old', 'chmod 700 w:/merged'])
    await fs(line)
  await fs(`acl w:/merged default:user:${ANN}:-`)
  const { defaults } = await entryOf('w', '/merged')
  await expect(fs('mv v:/merged w:/')).rejects.toThrow('/merged is not opened to more members')
  expect(await entryOf('w', '/merged')).toMatchObject({ mode: 0o700, defaults })
  expect(await entryOf('w', '/merged/new')).toMatchObject({ type: 'file' })
  await fs('rmdir v:/merged')
})

test.each(['mv', 'cp -a'])('%s does not give a file to a group that has other members', async (command) => {
  const { owner } = await entryOf('v', '/')
  const top = `team-${command.length}`
  for (const line of [`group v team ${owner}`, `group w team ${ANN}`, `mkdir v:/${top}`, `chgrp team v:/${top}`])
    await fs(line)
  for (const line of [`touch v:/${top}/f`, `chmod 640 v:/${top}/f`]) await fs(line)
  await expect(fs(`${command} v:/${top} w:/${top}`)).rejects.toThrow('group team has other members')
  await expect(entryOf('w', `/${top}/f`)).rejects.toMatchObject({ code: 'ENOENT' })
  for (const line of [`chmod 644 v:/${top}/f`, `${command} v:/${top} w:/`]) await fs(line)
})

test('import warns if a group has more members than in the archive', async () => {
  const { owner } = await entryOf('v', '/')
  for (const line of [`group v crew ${owner}`, `group x crew ${ANN}`, 'mkdir v:/crew', 'touch v:/crew/f'])
    await fs(line)
  for (const line of ['chgrp -R crew v:/crew', 'export v:/crew crew.tar']) await fs(line)
  expect((await machine.run('fs', 'import', 'crew.tar', 'x:/crew')).stderr).toContain('group crew has members')
})

test('import gives a new top directory all its permissions, and refills an emptied group only with -a', async () => {
  for (const line of ['mk left', `group left lab ${ANN}`, 'mkdir left:/d', 'chgrp lab left:/d', 'chmod 770 left:/d'])
    await fs(line)
  for (const line of ['export left:/d left.tar', 'import left.tar left:/new']) await fs(line)
  expect(await entryOf('left', '/new')).toMatchObject({ mode: 0o770, group: 'lab' })
  await fs(`group left lab -${ANN}`)
  expect((await machine.run('fs', 'import', 'left.tar', 'left:/d')).stderr).toContain('left group lab empty')
  for (const line of [`group v lab ${ANN}`, 'mkdir v:/refill', 'chgrp lab v:/refill']) await fs(line)
  await expect(fs('mv v:/refill left:/')).rejects.toThrow('group lab is empty')
  expect(await fs('group left')).toEqual({ groups: [] })
  await fs('import -a left.tar left:/d')
  expect(await fs('group left lab')).toEqual({ members: [ANN] })
  expect(await entryOf('left', '/d')).toMatchObject({ mode: 0o770, group: 'lab' })
})

test('chgrp gives the group the rights of others in an ACL that has no entry for it, and keeps the mask', async () => {
  const aclOf = async (path: string): Promise<string[]> => (await fs(`acl x:/${path}`)).files[0].entries
  await fs(`group x lab ${ANN}`)
  for (const name of ['open', 'masked', 'barred']) await fs(`mkdir x:/${name}`)
  await fs(`acl x:/open user:${ANN}:rwx default:user:${ANN}:rwx`)
  await fs(`acl x:/masked user:${ANN}:rwx mask::r`)
  await fs(`acl x:/barred user:${ANN}:rwx group::-`)
  const { stderr } = await machine.run('fs', 'chgrp', 'lab', 'x:/open', 'x:/masked', 'x:/barred')
  expect(stderr).toContain('an ACL restricts group lab on 1 entry')
  expect(await aclOf('open')).toEqual(expect.arrayContaining(['group::r-x', 'mask::rwx', 'default:group::r-x']))
  expect(await aclOf('masked')).toContain('mask::r--')
  expect(await aclOf('barred')).toContain('group::---')
})

test.each([
  ['file', 'echo new >d', ''],
  ['link', 'ln -s elsewhere d', ''],
  ['named', 'echo new >d', '/d'],
])('undelete restores a directory that sync has replaced, and keeps its successor: %s', async (top, replace, below) => {
  sh(`mkdir -p ${top}/d/e; echo old >${top}/d/e/f`)
  await fs(`sync ${top} x:/`)
  sh(`cd ${top}; rm -r d; ${replace}`)
  await fs(`sync --delete ${top} x:/`)
  expect(await fs(`undelete x:/${top}${below}`)).toMatchObject({
    restoredCount: 3,
    movedAside: [{ path: `/${top}/d`, to: `/${top}/d.replaced` }],
  })
  expect((await machine.run('fs', 'cat', `x:/${top}/d/e/f`)).stdout).toBe('old\n')
})

test('undelete says how to bring back what a wrong sync has overwritten', async () => {
  sh('mkdir right wrong; echo right | tee right/both right/gone; echo mistake >wrong/both')
  for (const from of ['right/', 'wrong/']) await fs(`sync --delete ${from} x:/mistaken`)
  expect((await machine.run('fs', 'undelete', 'x:/mistaken')).stderr).toMatch(/keep their new contents.*--overwritten/)
  await fs('undelete x:/mistaken --overwritten --since 1h')
  await fs('sync x:/mistaken .')
  expect(sh('cd mistaken; grep . both both.replaced gone')).toBe('both:right\nboth.replaced:mistake\ngone:right\n')
})

test('a default ACL does not make files executable', async () => {
  sh('echo x >plain; chmod 644 plain')
  await fs('mkdir w:/inherits')
  await fs(`acl w:/inherits default:user:${ANN}:rwx`)
  await fs('put plain w:/inherits')
  expect(await entryOf('w', '/inherits/plain')).toMatchObject({ mode: 0o664 })
  await fs('put --append plain w:/inherits/appended')
  await fs('get -r w:/inherits inherits')
  expect(sh('find inherits -type f -perm /111')).toBe('')
})

test('a killed get resumes after the last intact chunk, and leaves no part file', async () => {
  writeFileSync(local('large'), randomBytes(6 * MIB))
  await fs('put large v:/')
  // The command kills itself after 4 MiB, so that the test does not depend on timing.
  writeFileSync(
    local('kill.cjs'),
    `const fs = require('fs'), { writeSync } = fs
    fs.writeSync = (...given) => (given[4] >= ${4 * MIB} ? process.kill(process.pid, 'SIGKILL') : writeSync(...given))`,
  )
  const { NODE_OPTIONS } = machine.env
  machine.env['NODE_OPTIONS'] = `--require ${local('kill.cjs')}`
  const { status } = await machine.run('fs', 'get', 'v:/large', 'killed/')
  machine.env['NODE_OPTIONS'] = NODE_OPTIONS
  expect(status).toBeNull()
  // A power cut can also leave wrong bytes.
  sh('echo damage | dd of=$(echo killed/.roost-*.part) bs=1M seek=2 conv=notrunc')
  expect(await fs('get v:/large killed/')).toMatchObject({ bytes: 4 * MIB })
  expect(readdirSync(local('killed'))).toEqual(['large'])
  expect(readFileSync(local('killed/large')).equals(readFileSync(local('large')))).toBe(true)
})

test('a full store makes room for a write after rm', async () => {
  for (const name of ['a', 'b']) writeFileSync(local(name), randomBytes(20 * MIB))
  await fs('put a v:/')
  await fs('rm v:/a')
  await fs('put b v:/')
  await fs('get v:/b b2')
  expect(readFileSync(local('b2')).equals(readFileSync(local('b')))).toBe(true)
})
