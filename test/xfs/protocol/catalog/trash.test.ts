import { describe, expect, test, vi } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { purgeTrash, REMOVED_BY_CREATOR } from '../../../../xfs/protocol/index.ts'
import { foundIn, OTHER } from './catalog-fixture.ts'
import { History } from './history-fixture.ts'

/** Plays steps such as `write /a; rm /a`. `rm7` removes as process 7, and `tmp` as the file's creator. */
async function play(volume: History, script: string): Promise<History> {
  for (const step of script.split('; ').filter(Boolean)) {
    const [verb = '', ...words] = step.split(' ')
    const [first = '', second = ''] = words
    if (verb === 'write') for (const path of words) volume.write(path, 5)
    else if (verb === 'mkdir') volume.mkdir(first, Number.parseInt(second || '755', 8))
    else if (verb === 'mv') volume.pair('rename', first, second)
    else if (verb === 'chmod') volume.execute({ type: 'set', place: { path: second }, mode: Number.parseInt(first, 8) })
    else if (verb === 'sleep') volume.advance(1_000 * Number(first))
    else if (verb === 'undelete') await volume.undelete(first)
    else volume.removeAs(verb === 'tmp' ? REMOVED_BY_CREATOR : Number(verb.slice(2)) || undefined, ...words)
  }
  return volume
}

describe.each([5, 6])('in format %i', (format) => {
  const START = 'mkdir /open 777; mkdir /private 700; mkdir /d; write /d/f'

  /** Copies the oldest version in the trash to an open directory, and reports whether another member can read it. */
  function comesBackOpen(volume: History): boolean {
    const [{ id, path }] = volume.trash().toSorted((one, other) => one.id - other.id) as any
    const to = { path: `/open/${volume.catalog.rows.inodes.size}` }
    volume.execute({ type: 'undelete', place: { path }, ids: [id], to, movesAside: false })
    return (volume.stat(to.path).mode & 0o044) !== 0
  }

  test.each([
    ['write /d/f', 'chmod 600 /d/f'],
    ['write /d/f', 'chmod 600 /d/f; rm /d/f'],
    ['write /d/f', 'mv /d/f /d/g; chmod 600 /d/g'],
    ['write /d/f', 'mv /d/f /private/f'],
    ['write /d/f', 'mv /d /private/d; rm /private/d/f /private/d'],
    ['write /d/t; mv /d/t /d/f', 'chmod 600 /d/f'],
    ['mv /d/f /d/f~; write /d/f; rm /d/f~', 'chmod 600 /d/f'],
    ['rm /d/f; write /d/f', 'chmod 600 /d/f'],
    // Earlier formats did not record an entry's directory and successor.
    ...(format < 6
      ? []
      : [
          ['write /d/t; mv /d/t /d/f', 'mv /d/f /private/f'],
          ['write /d/f; rm /d/f /d; undelete /d', 'chmod 600 /d/f; mv /d/f /d/g'],
          ['rm /d/f', 'mv /d /private/d'],
          ['rm /d/f', 'chmod 700 /d; rm /d'],
          ['rm /d/f', 'mv /d /private/d; mkdir /d'],
        ]),
  ])('the version from `%s` comes back closed after `%s`', async (change, closing) => {
    expect(comesBackOpen(await play(new History(format), `${START}; ${change}`))).toBe(true)
    const volume = await play(new History(format), `${START}; ${change}; ${closing}`)
    expect(comesBackOpen(volume)).toBe(false)
    volume.reload()
    expect(comesBackOpen(volume)).toBe(false)
  })

  test("a member restores a colleague's large tree only after removing it themselves", async () => {
    const files = Array.from({ length: 200 }, (_, at) => `/open/d/${at}`).join(' ')
    const volume = await play(
      new History(format),
      `${START}; mkdir /open/d 777; write ${files} /open/own; rm /open/own`,
    )
    for (const path of [...files.split(' '), '/open/d'])
      volume.execute({ type: 'remove', by: OTHER, place: { path }, isDirectory: path === '/open/d' })
    await expect(volume.undelete('/open/own', { by: OTHER })).rejects.toMatchObject({ code: 'ENOENT' })
    expect(await volume.undelete('/open/d', { by: OTHER })).toMatchObject({ restoredCount: 201, failures: [] })
  })

  test.each([
    ['a commit', 'write /d/db-journal /d/db; tmp /d/db-journal; rm1 /d/db /d', 'db'],
    ['a rollback by another process', 'write /d/db-journal /d/db; rm2 /d/db-journal; rm1 /d/db /d', 'db'],
    ['a crash', 'write /d/db-journal /d/db; rm1 /d/db /d/db-journal /d', 'db db-journal'],
    ['commits to a log', 'write /d/db /d/db-wal; rm1 /d/db-wal /d/db /d', 'db db-wal'],
    [
      'writing a diary',
      'write /d/lab-journal /d/Cargo.lock; rm1 /d/lab-journal /d/Cargo.lock /d',
      'Cargo.lock lab-journal',
    ],
    ['git', 'mkdir /d/.git; write /d/.git/HEAD.lock; tmp /d/.git/HEAD.lock; rm1 /d/.git /d', '.git'],
    ['a fresh start', 'write /d/old; rm1 /d/old /d; mkdir /d; write /d/new; rm1 /d/new /d', 'new'],
    ['a loop over rm', 'write /d/a /d/b; rm1 /d/a; rm2 /d/b; rm3 /d', 'a b'],
    ['a write during the removal', 'write /d/a /d/log; rm1 /d/a; write /d/log; rm1 /d/log /d', 'a log'],
    ...(format < 6
      ? []
      : [
          ['a deliberate removal', 'write /d/a /d/b; rm1 /d/a; rm2 /d/b /d', 'b'],
          ['a removal and a write', 'write /d/a; rm1 /d/a; write /d/b; rm2 /d/b', 'b'],
          ['a temporary file', 'write /d/a /d/busy; tmp /d/busy; rm1 /d/a', 'a'],
          ['an election during the removal', 'write /d/a /d/b; rm1 /d/a; sleep 40; rm1 /d/b /d', 'a b'],
        ]),
  ])('undelete restores a directory as it was after %s', async (_, script, names) => {
    const volume = await play(new History(format), `mkdir /d; ${script}; undelete /d`)
    expect(foundIn(volume, 'true', { path: '/d' }).join(' ')).toBe(names)
  })

  test.each([
    ['write /db /db-wal /db-shm; rm1 /db /db-shm /db-wal', {}, 'db db-shm db-wal'],
    ['write /db /db-wal; rm1 /db-wal; rm2 /db', {}, 'db db-wal'],
    ['write /db /db-wal; rm1 /db /db-wal', { to: '/copy' }, 'copy copy-wal'],
    ['write /db /copy-wal; rm1 /db', { to: '/copy' }, 'copy copy-wal.replaced'],
    ['write /db /db-wal; rm1 /db', {}, 'db db-wal'],
    ['write /db /db-wal; rm1 /db', { to: '/copy' }, 'copy copy-wal db-wal'],
    ['write /db-journal /db; rm1 /db /db-journal', {}, 'db db-journal'],
    ['write /db-journal /db; rm2 /db-journal; rm1 /db', {}, 'db'],
    ['write /db-wal; rm1 /db-wal; write /db; rm1 /db', {}, 'db'],
    ['write /db /db-wal /db', {}, 'db db-wal db.replaced'],
    ['write /db /db /db-wal', {}, 'db db.replaced db.replaced-wal'],
    ['write /db /db /db-wal; rm1 /db-wal', {}, 'db db.replaced'],
    ['write /db /db-wal; rm1 /db /db-wal; write /db /db-wal', {}, 'db db-wal db.replaced db.replaced-wal'],
    ['write /db /db /db-wal', { path: '/', includesOverwritten: true }, 'db db.replaced db.replaced-wal'],
  ])('a database has only its own journals after `%s` and undelete %j', async (script, request, names) => {
    const volume = await play(new History(format), script)
    expect((await volume.undelete('/db', request)).failures).toEqual([])
    expect(foundIn(volume, 'true', { path: '/' }).join(' ')).toBe(names)
  })

  test.each([
    ['', {}, 'f f.replaced'],
    ['write /f /f', {}, 'f f.replaced'],
    ['write /f /f', { to: '/copy' }, 'copy f'],
  ])("undelete takes the last version from an editor's backup after `%s` with %j", async (script, request, names) => {
    const volume = await play(new History(format), script)
    volume.write('/f', 7)
    await play(volume, 'mv /f /f~; write /f; rm /f~')
    expect(await volume.undelete('/f', request)).toMatchObject({ restoredCount: 1, failures: [] })
    expect(foundIn(volume, 'true', { path: '/' }).join(' ')).toBe(names)
    expect(volume.stat('to' in request ? request.to : '/f').sizeBytes).toBe(7)
  })

  test.each([
    ['mkdir /d; write /d/a /d/a', 'old/a old/b'],
    ['mkdir /d; write /d/c; sleep 60; rm2 /d/c', 'old/c'],
  ])('a copy of a removed directory is its whole latest deletion after `%s`', async (script, names) => {
    const volume = await play(new History(format), `mkdir /d; write /d/a /d/b; rm1 /d/a /d/b /d; ${script}`)
    expect((await volume.undelete('/d', { to: '/old' })).failures).toEqual([])
    const found = foundIn(volume, 'true', { path: '/' })
    expect(found.filter((name) => name.startsWith('old/')).join(' ')).toBe(names)
  })

  test.each(['rm /f /f~', 'write /f; rm /f~', 'write /f', 'write /f~ /f'])(
    'undelete ignores a backup that is older than the last version after `%s`',
    async (script) => {
      const volume = await play(new History(format), 'write /f; mv /f /f~')
      volume.write('/f', 7)
      await play(volume, `${script}; undelete /f`)
      expect(volume.stat('/f').sizeBytes).toBe(7)
    },
  )

  test("undelete puts the current file back if an editor's backup cannot take its name", async () => {
    const volume = await play(new History(format), 'write /f; mv /f /f~; write /f; rm /f~')
    const [{ inode }, execute] = [volume.stat('/f'), volume.execute.bind(volume)]
    vi.spyOn(volume, 'execute').mockImplementation((command) => {
      if (command.type === 'rename' && command.from.path === '/f~') throw new RoostError('EBUSY', 'it is pinned')
      return execute(command)
    })
    await expect(volume.undelete('/f')).rejects.toMatchObject({ code: 'EBUSY' })
    expect([foundIn(volume, 'true'), volume.stat('/f').inode]).toEqual([['f', 'f~'], inode])
  })

  test('undelete names a backup that still exists instead of restoring an older draft', async () => {
    const volume = await play(new History(format), 'write /f /f; mv /f /f~; write /f')
    await expect(volume.undelete('/f')).rejects.toMatchObject({ code: 'ENOENT', hint: expect.stringContaining('/f~') })
  })

  test('neither --since nor a second undelete brings back a journal', async () => {
    const volume = await play(new History(format), 'mkdir /d; write /d/db-journal /d/db; tmp /d/db-journal; rm1 /d/db')
    expect(await volume.undelete('/d', { sinceMs: 0 })).toMatchObject({ restoredCount: 1 })
    await expect(volume.undelete('/d')).rejects.toMatchObject({ code: 'ENOENT' })
  })
})

describe.each([5, 6])('in format %i, undelete of a private directory', (format) => {
  const START = 'mkdir /out 700; mkdir /out/d; write /out/f /out/d/g /top; rm7 /out/f /out/d/g /out/d /out /top'

  test('closes what it restores into an open successor', async () => {
    const volume = await play(new History(format), `${START}; mkdir /out`)
    expect(await volume.undelete('/', { sinceMs: 0 })).toMatchObject({ restoredCount: 4, narrowedCount: 2 })
    const modes = ['/out/d', '/out/d/g', '/out/f', '/top'].map((path) => volume.stat(path).mode)
    expect(modes).toEqual([0o700, 0o644, 0o600, 0o644])
  })

  test('closes it also if the open successor comes from the trash', async () => {
    const volume = await play(new History(format), `${START}; mkdir /out; rm /out; undelete /out/f`)
    expect(volume.stat('/out/f').mode).toBe(0o600)
  })

  test.each([
    ['a private file', 'mkdir /out 700; write /out/f; chmod 600 /out/f; rm /out/f /out; mkdir /out'],
    ['a file whose own directory was opened', 'mkdir /out 700; write /out/f; rm /out/f; chmod 755 /out'],
  ])('restores %s', async (_, script) => {
    const volume = await play(new History(format), script)
    expect(await volume.undelete('/out')).toMatchObject({ restoredCount: 1, failures: [] })
  })
})

test('a restored version is as closed as its file is now', async () => {
  const volume = await play(new History(), 'mkdir /private 700; mkdir /d; write /f /f /d/g /d/g; chmod 640 /f')
  await play(volume, 'mv /d /private/d; undelete /f; undelete /d/g; write /h /h; mv /h /private/h; undelete /h')
  expect(['/f', '/d/g', '/h'].map((path) => volume.stat(path).mode)).toEqual([0o600, 0o600, 0o600])
})

test('only an owner purges, and a tree only on request', async () => {
  const volume = await play(new History(), 'mkdir /d 777; write /d/a /d/a /d/a /d/b; rm /d/a')
  volume.execute({ type: 'remove', by: OTHER, place: { path: '/d/b' }, isDirectory: false })
  const purge = (path: string, more = {}) => purgeTrash(volume.session(), { path, ...more })
  expect((await purgeTrash(volume.session(OTHER), { path: '/d/b' })).failures).toEqual([
    { path: '/d/b', code: 'EPERM' },
  ])
  await expect(purge('/d')).rejects.toMatchObject({ code: 'EISDIR' })
  expect(await purge('/', { id: volume.trash()[0]!.id })).toMatchObject({ purgedCount: 1 })
  expect(await purge('/d/a')).toMatchObject({ purgedCount: 2 })
  expect(await purge('/d', { isRecursive: true })).toMatchObject({ purgedCount: 1 })
  volume.advance(3_600_000)
  volume.tidy()
  expect(volume.catalog.rows.blocks.size).toBe(0)
})
