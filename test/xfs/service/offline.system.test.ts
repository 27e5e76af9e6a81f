import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { open, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { mountProblem } from '../../../xfs/mount/control/index.ts'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort } from '../../support/machines.ts'

/** n1 has the only vote, and goes down. n2 works offline with commands and a mount. */

const machines: Machine[] = []
let mounted = ''

afterAll(async () => {
  if (mounted) spawnSync('fusermount3', ['-uz', mounted])
  await Promise.all(machines.map((machine) => machine.end()))
})

test.skipIf(mountProblem())('works without a quorum, and merges when it is back', { timeout: 900_000 }, async () => {
  const members = await gridOf(2, machines, stablePort)
  const [voter, laptop] = machines as [Machine, Machine]
  const local = join(laptop.userDir, 'a.txt')
  const put = (machine: Machine, text: string, path: string) => {
    writeFileSync(local, text)
    return machine.run('fs', 'put', '--json', local, path)
  }
  await until('both stores are found', async () => (await voter.ask('/xfs/stores')).stores.length === 2)
  expect(await voter.json('fs', 'create', 'home', '--offline')).toMatchObject({ allowsOffline: true })
  await voter.json('fs', 'chmod', '777', 'home:/')
  await put(laptop, 'base', 'home:/both.txt')
  await laptop.json('fs', 'chmod', '666', 'home:/both.txt')
  const directory = join(laptop.userDir, 'mount')
  mkdirSync(directory)
  expect(await laptop.run('fs', 'mount', 'home', directory, '--timeout', '2min')).toMatchObject({ status: 0 })
  mounted = directory
  await using early = await open(join(mounted, 'early'), 'w+')
  await early.write('1')
  await early.sync()
  await using rewritten = await open(join(mounted, 'rewritten'), 'w')
  await using appended = await open(join(mounted, 'appended'), 'a')
  for (const file of [rewritten, appended]) await file.write('1').then(() => file.sync())

  // n2 misses this change.
  await laptop.kill(members[1]!.daemon)
  expect(await put(voter, 'online', 'home:/both.txt')).toMatchObject({ status: 0 })
  expect(await put(voter, 'online', 'home:/rewritten')).toMatchObject({ status: 0 })
  expect(await voter.run('fs', 'put', '--append', local, 'home:/appended')).toMatchObject({ status: 0 })
  await voter.kill(members[0]!.daemon)
  let daemon = await laptop.up()

  const written = await put(laptop, 'offline', 'home:/both.txt')
  expect(written).toMatchObject({ status: 0, stderr: expect.stringContaining('working offline') })
  expect(JSON.parse(written.stdout)).toMatchObject({ isOffline: true })
  await laptop.json('fs', 'touch', 'home:/empty')
  expect((await laptop.run('fs', 'lock', 'home:/both.txt', '--', 'true')).stderr).toContain('VOLUME_OFFLINE')
  await promisify(execFile)('mkdir', [join(mounted, 'new')])
  await using inside = await open(join(mounted, 'new'))
  await using late = await open(join(mounted, 'new/late'), 'w+')
  const files = [early, late, rewritten, appended]
  for (const file of files) await file.write('2').then(() => file.sync())

  await laptop.kill(daemon)
  daemon = await laptop.up()
  expect(await laptop.run('fs', 'cat', 'home:/both.txt')).toMatchObject({
    stdout: 'offline',
    stderr: expect.stringContaining('working offline'),
  })
  expect(await laptop.json('fs', 'ls', 'home:/new')).toMatchObject({ entries: [{ name: 'late' }], isOffline: true })
  expect((await laptop.run('status')).stdout).toMatch(/volume home is offline; \d+ changes are only on this machine/)
  expect((await laptop.run('leave', '--dry-run')).stdout).toContain('the offline changes to volume home')

  await voter.up()
  await until('the branch has merged', async () => (await laptop.ask('/xfs/offline')).volumes.length === 0)
  for (const file of files) await file.write('3').then(() => file.sync())
  // A descriptor holds a directory as a working directory does.
  await writeFile(`/proc/self/fd/${inside.fd}/after`, '4')
  expect(await readdir(`/proc/self/fd/${inside.fd}`)).toEqual(['after', 'late'])
  expect(await readFile(join(mounted, 'both.txt'), 'utf8')).toBe('online')
  await voter.json('fs', 'get', '-r', 'home:/', join(voter.userDir, 'got'))
  const got = (name: string): string => readFileSync(join(voter.userDir, 'got', name), 'utf8')
  const contents = ['both.conflict-n2.txt', 'empty', 'early', 'new/late', 'new/after'].map(got)
  expect(contents).toEqual(['offline', '', '123', '23', '4'])
  for (const [name, theirs] of Object.entries({ rewritten: 'online', appended: '1online' })) {
    expect([got(name), got(`${name}.conflict-n2`)]).toEqual([theirs, '123'])
    expect(await readFile(join(mounted, name), 'utf8')).toBe(theirs)
  }
  expect((await laptop.run('doctor')).stdout).toContain('/both.conflict-n2.txt')

  expect((await voter.run('status')).stdout).toContain('volume home has 3 conflicts; see `roost fs conflicts home`')
  expect((await voter.run('fs', 'conflicts', 'home:/both.txt')).stdout).toMatch(/^-online$[^]*^\+offline$/m)
  const [{ id }] = (await voter.json('fs', 'conflicts', 'home:/both.txt')).conflicts
  await voter.json('fs', 'conflicts', 'home', '--id', id, '--keep', 'other')
  expect((await voter.run('fs', 'cat', 'home:/both.txt')).stdout).toBe('offline')
  expect((await voter.json('fs', 'conflicts', 'home', '--keep', 'both')).resolved).toHaveLength(2)
  expect(await laptop.json('fs', 'conflicts')).toMatchObject({ conflicts: [] })
})
