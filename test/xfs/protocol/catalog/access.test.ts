import { describe, expect, test } from 'vitest'
import { asRoostError, RoostError } from '../../../../overlay/index.ts'
import { accessText, changeOf } from '../../../../xfs/commands/access.ts'
import { mayUse, withoutStrayMask, type AccessChange, type Right } from '../../../../xfs/protocol/catalog/access.ts'
import { withMemberNames } from '../../../../xfs/protocol/catalog/refusals.ts'
import { foundIn, CatalogFixture, OTHER, OWNER, STORE } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })

/** Applies entries like `roost fs acl` and returns the resulting lines, with `OTHER` in place of that member's id. */
function setAccess(fixture: CatalogFixture, path: string, ...words: string[]): string[] {
  const changes = words.map((word) => changeOf(word.replace('OTHER', OTHER)) as AccessChange)
  const reply = fixture.execute({ type: 'set-access', ...place(path), changes })
  if (reply.type !== 'entry') throw new Error(reply.type)
  return accessText(reply.entry as never).map((line) => line.replace(OTHER, 'OTHER'))
}

test.each([
  // Columns: mode, ACL entry, caller (1 is the owner, 2 is in the ACL, 3 is unrelated, 4 is in the group), right,
  // result.
  [0o640, 6, 2, 'write', false],
  [0o660, 6, 2, 'write', true],
  [0o660, 4, 2, 'write', false],
  [0o607, 0, 2, 'read', false],
  [0o607, 0, 3, 'read', true],
  [0o077, 7, 1, 'read', false],
  [0o070, undefined, 2, 'read', false],
  [0o070, undefined, 4, 'read', true],
  [0o707, undefined, 4, 'read', false],
  [0o070, 7, 4, 'read', false],
] as const)('mode %o with ACL entry %s: member %s may %s: %s', (mode, rights, by, right, expected) => {
  const inode = { mode, owner: 1, ...(rights !== undefined && { members: { 2: rights } }) }
  expect(mayUse(inode as never, { by, isInGroup: by === 4 }, right as Right)).toBe(expected)
})

describe('an ACL', () => {
  test('prints like getfacl, and recalculates its mask unless one is given', () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o644 })
    const all = ['user::rw-', 'user:OTHER:rw-', 'group::---']
    expect(setAccess(fixture, '/d', 'u:OTHER:rw')).toEqual([...all, 'mask::rw-', 'other::r--'])
    expect(setAccess(fixture, '/d', 'm::r', 'other::-')).toEqual([...all, 'mask::r--', 'other::---'])
    expect(setAccess(fixture, '/d', '-user:OTHER')).toEqual(['user::rw-', 'group::r--', 'other::---'])
    const changes = [{ of: 'mask', isDefault: false } as const, changeOf(`u:${OTHER}:x`) as AccessChange]
    expect(fixture.execute({ type: 'set-access', ...place('/d'), changes })).toMatchObject({ entry: { mode: 0o610 } })
    for (const word of ['g:lab:r', 'user:ann', 'u::', '-u::r', 'mask:12D3:r']) expect(() => changeOf(word)).toThrow()
  })

  test.each([
    [0o755, 'u:OTHER:rwx', 0o755],
    [0o700, 'u:OTHER:rwx', 0o700],
    [0o755, 'u:OTHER:rwx m::r', 0o745],
    [0o700, 'u:OTHER:rwx g::rx', 0o750],
  ])('on mode %i without a group, `%s` leaves no mask behind', (mode, words, expected) => {
    const removals = [{ of: 'mask', isDefault: false } as const, changeOf(`-u:${OTHER}`) as AccessChange]
    for (const removal of words.includes(' ') ? removals.slice(0, 1) : removals) {
      const fixture = new CatalogFixture()
      fixture.execute({ type: 'make-directory', ...place('/d'), mode })
      setAccess(fixture, '/d', ...words.split(' '))
      const { entry } = fixture.query({ type: 'look', ...place('/d'), isLink: false }) as never
      const reply = fixture.execute({ type: 'set-access', ...place('/d'), changes: withoutStrayMask(entry, [removal]) })
      expect(reply).toMatchObject({ entry: { mode: expected } })
    }
  })

  test('is checked on every access, and only the owner can change it', () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o700 })
    fixture.write('/d/f', 1)
    expect(() => fixture.query({ type: 'open', by: OTHER, ...place('/d/f') })).toThrow(fails('EACCES'))
    setAccess(fixture, '/d', 'u:OTHER:rx')
    expect(foundIn(fixture, 'size == 1', { by: OTHER })).toEqual(['d/f'])
    expect(fixture.query({ type: 'open', by: OTHER, ...place('/d/f') })).toMatchObject({ type: 'file' })
    expect(() => fixture.write('/d/new', 1, { by: OTHER })).toThrow(fails('EACCES'))
    setAccess(fixture, '/d', 'u:OTHER:rwx')
    fixture.write('/d/new', 1, { by: OTHER })
    expect(() => fixture.execute({ type: 'set-access', by: OTHER, ...place('/d/f'), changes: [] })).toThrow(
      fails('EPERM'),
    )
  })

  test("is inherited from the directory's default ACL, limited by the requested mode", () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o755 })
    setAccess(fixture, '/d', 'd:u:OTHER:rwx', 'd:o::-')
    fixture.execute({ type: 'make-directory', ...place('/d/below'), mode: 0o755 })
    fixture.write('/d/below/f', 1)
    const { entry } = fixture.query({ type: 'look', ...place('/d/below/f'), isLink: false }) as never
    expect(entry).toMatchObject({ mode: 0o660, members: { [OTHER]: 7 }, owner: OWNER })
    expect(entry).not.toHaveProperty('defaults')
    fixture.execute({ type: 'make-directory', ...place('/d/own'), mode: 0o700 })
    expect(() => fixture.query({ type: 'list', by: OTHER, ...place('/d/own'), after: '' })).toThrow(fails('EACCES'))
    expect(() => setAccess(fixture, '/d/below/f', 'd:o::-')).toThrow(fails('ENOTDIR'))
  })
})

describe('a group', () => {
  function shared(): CatalogFixture {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'set-group', name: 'lab', given: [OTHER], gone: [] })
    fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o770 })
    fixture.execute({ type: 'set', ...place('/d'), group: 'lab' })
    fixture.write('/d/f', 1)
    return fixture
  }

  test('is inherited by new entries, and grants access only to current members, also in snapshots', () => {
    const fixture = shared()
    fixture.write('/d/own', 1, { by: OTHER })
    fixture.execute({ type: 'make-snapshot', name: 'then' })
    expect(foundIn(fixture, 'group == "lab"', { by: OTHER, path: '/.snap/then' })).toEqual(['d', 'd/f', 'd/own'])
    fixture.execute({ type: 'set-group', name: 'lab', given: [], gone: [OTHER] })
    for (const path of ['/d/f', '/.snap/then/d/f'])
      expect(() => fixture.query({ type: 'open', by: OTHER, ...place(path) })).toThrow(fails('EACCES'))
    expect(fixture.query({ type: 'groups' })).toMatchObject({ names: [] })
  })

  test("is managed by the volume's owner, and its members can assign their own directories to it", () => {
    const fixture = shared()
    fixture.execute({ type: 'make-directory', by: OTHER, ...place('/d/own'), mode: 0o755 })
    fixture.execute({ type: 'set-group', name: 'board', given: [STORE], gone: [] })
    const give = (path: string, group: string) => fixture.execute({ type: 'set', by: OTHER, ...place(path), group })
    expect(() => fixture.execute({ type: 'set-group', by: OTHER, name: 'board', given: [OTHER], gone: [] })).toThrow(
      fails('EPERM'),
    )
    expect(() => give('/d/own', 'board')).toThrow(fails('EPERM'))
    expect(() => give('/d', '')).toThrow(fails('EPERM'))
    expect(() => give('/d/own', 'none')).toThrow(fails('EINVAL'))
    expect(give('/d/own', '')).not.toHaveProperty('entry.group')
    fixture.execute({ type: 'set', by: OTHER, ...place('/d/own'), mode: 0 })
    expect(fixture.write('/d/own/f', 2, { by: OWNER })).toHaveProperty('entry.sizeBytes', 2)
  })

  test('gains no rights when an ACL is added or removed', () => {
    const fixture = shared()
    const write = () => fixture.write('/d/new', 2, { by: OTHER })
    fixture.execute({ type: 'set', ...place('/d'), mode: 0o750 })
    expect(setAccess(fixture, '/d', `u:${STORE}:rwx`)).toEqual(expect.arrayContaining(['group::r-x', 'mask::rwx']))
    expect(write).toThrow(fails('EACCES'))
    fixture.execute({ type: 'set-access', ...place('/d'), changes: [{ of: 'mask', isDefault: false }] })
    expect(write).toThrow(fails('EACCES'))
    setAccess(fixture, '/d', 'g::rwx')
    expect(write()).toHaveProperty('entry.sizeBytes', 2)
  })
})

describe('a file', () => {
  /** Has `/lab`, which is for a group with `OTHER` in it, and `/open`, with a file of mode 640. */
  function volume(): CatalogFixture {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'set-group', name: 'lab', given: [OTHER], gone: [] })
    for (const path of ['/lab', '/open']) fixture.execute({ type: 'make-directory', ...place(path), mode: 0o777 })
    fixture.execute({ type: 'set', ...place('/lab'), group: 'lab' })
    fixture.write('/open/f', 1)
    fixture.execute({ type: 'set', ...place('/open/f'), mode: 0o640 })
    return fixture
  }
  const pair = (type: 'rename' | 'link' | 'copy', from: string, to: string) => ({
    type,
    from: { path: from },
    to: { path: to },
  })
  function isOpen(fixture: CatalogFixture, path: string): boolean {
    try {
      return fixture.query({ type: 'open', by: OTHER, ...place(path) }).type === 'file'
    } catch (thrown) {
      expect(thrown).toEqual(fails('EACCES'))
      return false
    }
  }

  test('is shared like its directory, less what its mode withholds', () => {
    const fixture = volume()
    const seen = [isOpen(fixture, '/open/f')]
    setAccess(fixture, '/open', 'u:OTHER:rx')
    seen.push(isOpen(fixture, '/open/f'))
    setAccess(fixture, '/open', '-u:OTHER')
    seen.push(isOpen(fixture, '/open/f'))
    fixture.execute(pair('rename', '/open/f', '/lab/f'))
    seen.push(isOpen(fixture, '/lab/f'))
    fixture.execute({ type: 'set', ...place('/lab/f'), mode: 0o600 })
    expect([...seen, isOpen(fixture, '/lab/f')]).toEqual([false, true, false, true, false])
  })

  test('has no group or ACL of its own', () => {
    const fixture = volume()
    expect(() => setAccess(fixture, '/open/f', 'u:OTHER:r')).toThrow(fails('ENOTDIR'))
    expect(() => fixture.execute({ type: 'set', ...place('/open/f'), group: 'lab' })).toThrow(fails('ENOTDIR'))
  })

  test('is not shared while its names are in directories that differ', () => {
    const fixture = volume()
    fixture.execute(pair('link', '/open/f', '/lab/f'))
    expect(isOpen(fixture, '/lab/f')).toBe(false)
    fixture.execute({ type: 'remove', ...place('/open/f'), isDirectory: false })
    expect(isOpen(fixture, '/lab/f')).toBe(true)
  })

  test.each(['rename', 'link'] as const)('cannot be taken elsewhere by %s by a member who cannot read it', (type) => {
    expect(() => volume().execute({ ...pair(type, '/open/f', '/lab/f'), by: OTHER })).toThrow(fails('EACCES'))
  })

  test('is closed by a private file that is copied over it', () => {
    const fixture = volume()
    fixture.write('/lab/f', 2)
    fixture.execute({ type: 'set', ...place('/open/f'), mode: 0o600 })
    expect(fixture.execute(pair('copy', '/open/f', '/lab/f'))).toHaveProperty('entry.mode', 0o600)
  })

  test.each([
    ['a new mode', [{ type: 'set', ...place('/lab/f'), mode: 0o600 }]],
    [
      'a move to a private directory',
      [{ type: 'set', ...place('/open'), mode: 0o700 }, pair('rename', '/lab/f', '/open/g')],
    ],
    ['a private successor', [pair('rename', '/open/f', '/lab/f'), { type: 'set', ...place('/lab/f'), mode: 0o600 }]],
  ] as const)('is closed in snapshots by %s, also once it is removed, and comes back closed', (_, commands) => {
    const fixture = volume()
    fixture.write('/lab/f', 2)
    fixture.execute({ type: 'make-snapshot', name: 's' })
    expect(isOpen(fixture, '/.snap/s/lab/f')).toBe(true)
    for (const command of commands) fixture.execute(command)
    fixture.execute(pair('copy', '/.snap/s/lab/f', '/lab/old'))
    expect([isOpen(fixture, '/.snap/s/lab/f'), isOpen(fixture, '/lab/old')]).toEqual([false, false])
    const last = commands.at(-1)
    fixture.execute({ type: 'remove', place: last.place ?? last.to, isDirectory: false })
    fixture.execute(pair('copy', '/.snap/s/lab/f', '/lab/f'))
    expect([isOpen(fixture, '/.snap/s/lab/f'), isOpen(fixture, '/lab/f')]).toEqual([false, false])
  })

  test.each([
    [0o600, true],
    [0o640, false],
  ])('opens again in snapshots only with a successor that was as private: mode %i', (mode, expected) => {
    const fixture = volume()
    fixture.write('/lab/f', 2)
    fixture.execute({ type: 'make-snapshot', name: 's' })
    fixture.execute({ type: 'set', ...place('/lab/f'), mode: 0o600 })
    fixture.execute({ type: 'set', ...place('/open/f'), mode })
    fixture.execute(pair('rename', '/open/f', '/lab/f'))
    expect(isOpen(fixture, '/.snap/s/lab/f')).toBe(false)
    fixture.execute({ type: 'set', ...place('/lab/f'), mode: 0o640 })
    expect(isOpen(fixture, '/.snap/s/lab/f')).toBe(expected)
  })

  test.each([
    [0o700, false],
    [0o750, true],
  ])('is as open in snapshots as its directory was when that was removed: mode %i', (mode, expected) => {
    const fixture = volume()
    fixture.write('/lab/f', 2)
    fixture.execute({ type: 'make-snapshot', name: 's' })
    fixture.execute({ type: 'set', ...place('/lab'), mode })
    fixture.execute({ type: 'remove', ...place('/lab/f'), isDirectory: false })
    fixture.execute({ type: 'remove', ...place('/lab'), isDirectory: true })
    expect(isOpen(fixture, '/.snap/s/lab/f')).toBe(expected)
  })

  test('names its readers, and what keeps the others out', () => {
    const fixture = volume()
    fixture.write('/lab/f', 2)
    fixture.execute({ type: 'set', ...place('/lab'), mode: 0o750 })
    expect(fixture.query({ type: 'readers', ...place('/lab/f'), from: 0 })).toHaveProperty('readers', [
      { member: OWNER, mayRead: true, mayWrite: true, as: 'volume-owner' },
      { member: OTHER, mayRead: true, mayWrite: false, as: 'group' },
      { mayRead: false, mayWrite: false, as: 'other', closedDepth: 1 },
    ])
  })
})

describe('a refusal', () => {
  const hintOf = (run: () => unknown): string => {
    try {
      run()
    } catch (thrown) {
      return asRoostError(thrown).hint.replaceAll(OWNER, 'OWNER').replaceAll(OTHER, 'OTHER')
    }
    throw new Error('it was allowed')
  }
  const open = (fixture: CatalogFixture, path: string): string =>
    hintOf(() => fixture.query({ type: 'open', by: OTHER, ...place(path) }))

  test('says the same about every path of a volume that was created private', () => {
    const fixture = new CatalogFixture({ isPrivate: true })
    fixture.write('/f', 1)
    expect(open(fixture, '/f')).toContain('ask OWNER to run `roost fs acl home:/ user:OTHER:rX`')
    for (const path of ['/missing', '/']) expect(open(fixture, path)).toBe(open(fixture, '/f'))
    expect(open(fixture, '/.snap/monday/f')).toContain('take a new snapshot')
  })

  test('names the closed entry, also behind a link, unless the member could not find it', () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'make-directory', ...place('/a b'), mode: 0o711 })
    fixture.execute({ type: 'make-directory', ...place('/a b/hidden'), mode: 0o700 })
    fixture.execute({ type: 'make-link', ...place('/to-hidden'), target: '/a b/hidden/f' })
    fixture.execute({ type: 'make-link', ...place('/to-key'), target: 'key' })
    fixture.write('/key', 1)
    fixture.execute({ type: 'set', ...place('/key'), mode: 0o600 })
    expect(open(fixture, '/a b/hidden/f')).toContain("`roost fs acl 'home:/a b/hidden' user:OTHER:rX`")
    expect(open(fixture, '/to-key')).toBe(
      'ask OWNER to run `roost fs acl home:/ user:OTHER:rX` and `roost fs chmod g+r home:/key`',
    )
    expect(open(fixture, '/to-hidden')).not.toContain('hidden')
    expect(hintOf(() => fixture.write('/new', 1, { by: OTHER }))).toContain('acl home:/ user:OTHER:rwX`')
  })

  test.each([
    [['ann', 'bob'], 'ask ann: user:bob'],
    [['ann', 'Bob B'], `ask ann: user:${OTHER}`],
    [['ann', 'ann'], `ask ann (${OWNER.slice(0, 14)}): user:${OTHER}`],
  ])('uses the names %j only if a command can take them', (names, hint) => {
    const roster = [OWNER, OTHER].map((id, at) => ({ id, name: names[at]! }))
    const error = new RoostError('EACCES', '', { hint: `ask ${OWNER}: user:${OTHER}` })
    expect(withMemberNames(error, OTHER, roster).hint).toBe(hint)
  })
})
