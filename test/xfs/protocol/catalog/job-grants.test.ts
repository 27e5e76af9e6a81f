import { describe, expect, test } from 'vitest'
import {
  asRoostError,
  seededRng,
  STATEMENT_CONTEXT,
  statementToSign,
  VOLUME_GRANT_ACTION,
  VOLUME_GRANT_MS,
  type GrantedPath,
  type Plain,
  type VolumeGrant,
} from '../../../../overlay/index.ts'
import { drawPeerId } from '../../../../sim/engine/peer-ids.ts'
import { catalogCommand, catalogQuery } from '../../../../xfs/protocol/catalog/messages.ts'
import { change as mountChange } from '../../../../xfs/protocol/catalog/mount-messages.ts'
import { CatalogFixture, cryptoOf, OWNER, VO } from './catalog-fixture.ts'

const [WORKER, ANOTHER] = [drawPeerId(seededRng(2)), drawPeerId(seededRng(3))]
const ID = 'a'.repeat(24)
const QUERIES = typesOf(catalogQuery)

type Place = { readonly at?: number; readonly path: string }
type Request = { readonly type: string } & Record<string, unknown>

/** Returns the types that a parser accepts. */
function typesOf(parse: (value: unknown, path: string) => unknown): string[] {
  try {
    parse({ type: '' }, 'request')
  } catch (thrown) {
    return /one of ([\w, -]+)/.exec(asRoostError(thrown).message)![1]!.split(', ')
  }
  throw new Error('the empty type was accepted')
}

function signed<Body extends object>(body: Body) {
  const request = { atMs: 5, nonce: new Uint8Array(16) }
  const statement = { action: VOLUME_GRANT_ACTION, body: { volume: 'home', ...body } as Plain, ...request }
  const signature = cryptoOf(OWNER).sign(STATEMENT_CONTEXT, statementToSign(VO, statement))
  return { volume: 'home', ...body, ...request, signature }
}

/** A volume with `/ro`, `/rw` and `/secret`, each with a file `f` and a link `out` to `/secret/f`, and a job's worker. */
class Job extends CatalogFixture {
  readonly grant: VolumeGrant
  #sequence = 0

  constructor(paths: readonly GrantedPath[], prepare: (job: Job) => void = () => {}) {
    super()
    for (const directory of ['/ro', '/rw', '/secret']) {
      this.mkdir(directory)
      this.write(`${directory}/f`, 10)
      this.symlink(`${directory}/out`, '/secret/f')
    }
    this.execute({ type: 'make-snapshot', name: 'old' })
    prepare(this)
    this.grant = signed({ scope: { id: ID, paths } })
    this.present()
  }

  present(node = WORKER): void {
    this.execute({ type: 'borrow', loan: this.grant }, node)
  }

  mkdir(path: string): void {
    this.execute({ type: 'make-directory', place: { path }, mode: 0o755 })
  }

  symlink(path: string, target: string): void {
    this.execute({ type: 'make-link', place: { path }, target })
  }

  inodeOf(path: string): number {
    return this.catalog.tree.findExisting({ path }, this.catalog.volume!.owner).inode
  }

  /** Returns `ok`, or the code with which the worker's request fails. */
  try(request: Request, node = WORKER): string {
    try {
      const sent = { grantId: ID, ...request } as never
      const reply = QUERIES.includes(request.type) ? this.query(sent, node) : this.execute(sent, node)
      if (reply.type === 'written-files') return reply.files[0]!.mode === undefined ? 'EACCES' : 'ok'
      return reply.type === 'mount-outcomes' && typeof reply.outcomes[0] === 'string' ? reply.outcomes[0] : 'ok'
    } catch (thrown) {
      return asRoostError(thrown).code
    }
  }

  tryChange(change: Request): string {
    return this.try({ type: 'mount-batch', ...MOUNT, sequence: ++this.#sequence, changes: [change] })
  }

  read(path: string): string {
    return this.try({ type: 'open', place: { path } })
  }

  put(path: string): string {
    return this.try({ type: 'write', place: { path }, ...EMPTY })
  }
}

const MOUNTS: readonly GrantedPath[] = [
  { path: '/ro', use: 'read' },
  { path: '/rw', use: 'write' },
]
const MOUNT = { volume: 'home-000000000000', mount: 1 }
const EMPTY = { mode: 0o644, sizeBytes: 0, stores: [], extents: [] }
const AMEND = { ...EMPTY, keptBytes: 0, pieces: [], untilMs: 1e9, atMs: 0, metadata: {} }
const LOCK = { handle: 1, from: 0, until: 1, isExclusive: false, isMore: false }
const [FREE, OWN] = [{ path: '/rw/new' }, { path: '/rw/f' }]
const view = (place: Place, aspect: Request): Request => ({ type: 'mount-view', ...MOUNT, place, aspect })
const opening = (isWrite: boolean): Request => ({ type: 'open', isRead: true, isWrite, keepsContents: false })

/** What a request does with the place that it is given: an existing file or directory, or a free name. */
type Kind = 'read' | 'list' | 'write' | 'take' | 'create'
type Case = readonly [Kind, (place: Place, version: number) => Request]

const REQUESTS: readonly Case[] = [
  ['read', (place) => ({ type: 'look', place, isLink: false })],
  ['read', (place) => ({ type: 'open', place })],
  ['read', (place) => ({ type: 'locks', place })],
  ['read', (place) => ({ type: 'readers', place, from: 0 })],
  ['read', (place) => ({ type: 'lock', place, ...LOCK })],
  ['read', (from) => ({ type: 'copy', from, to: FREE })],
  ['read', ({ path }, version) => ({ type: 'open-files', files: [{ path, version }] })],
  ['read', (place) => view(place, { type: 'stat', isFollowed: true })],
  ['read', (route) => ({ ...view(OWN, { type: 'stat' }), route })],
  ['take', (place) => view(place, opening(true))],
  ['list', (place) => view(place, { type: 'list', after: '' })],
  ...['list', 'names', 'subtree', 'find', 'archive-list'].map((type): Case => [
    'list',
    (place) => ({ type, place, after: '', where: 'true', isFreedOnly: false }),
  ]),
  ['write', (place) => ({ type: 'writable', place, sizeBytes: 0 })],
  ['write', (place) => ({ type: 'write', place, ...EMPTY })],
  ['create', (place) => ({ type: 'write', place, ...EMPTY })],
  ['write', (place, ifVersion) => ({ type: 'amend', place, ...AMEND, ifVersion })],
  ['write', (place) => ({ type: 'set', place, mode: 0o777 })],
  ['write', (place) => ({ type: 'set-attributes', place, given: {}, gone: [] })],
  ['list', (place) => ({ type: 'set-access', place, changes: [] })],
  [
    'write',
    ({ path }) => ({ type: 'write-files', files: [{ path, ...EMPTY, modifiedMs: 0, hash: '' }], receipts: [] }),
  ],
  ['create', (to) => ({ type: 'copy', from: { path: '/ro/f' }, to })],
  ['create', (place) => ({ type: 'make-directory', place, mode: 0o755 })],
  ['create', (place) => ({ type: 'make-link', place, target: 'x' })],
  ['take', (place) => ({ type: 'remove', place, isDirectory: false })],
  ['take', (place) => ({ type: 'batch', changes: [{ type: 'remove', place, isDirectory: false }] })],
  ...['rename', 'link'].flatMap((type): Case[] => [
    ['take', (from) => ({ type, from, to: FREE })],
    ['create', (to) => ({ type, from: OWN, to })],
  ]),
]

const CHANGES: readonly Case[] = [
  ['create', (place) => ({ type: 'create', place, atMs: 0, mode: 0o100644 })],
  ['take', (place) => ({ type: 'remove', place, isDirectory: false })],
  ...['rename', 'link'].flatMap((type): Case[] => [
    ['take', (from) => ({ type, from, to: FREE, isExclusive: false })],
    ['create', (to) => ({ type, from: OWN, to, isExclusive: false })],
  ]),
  ['write', (place) => ({ type: 'set', place, atMs: 0, metadata: { mode: 0o777 } })],
  ['write', (place) => ({ type: 'set-attributes', place, given: {}, gone: [] })],
  ['write', (place, ifVersion) => ({ type: 'amend', place, ...AMEND, ifVersion })],
  ['read', (place) => ({ type: 'lock', place, ...LOCK })],
]

const PATHS: Readonly<Record<Kind, { readonly open: readonly string[]; readonly closed: readonly string[] }>> = {
  read: { open: ['/ro/f', '/rw/f'], closed: ['/secret/f', '/rw/out', '/ro/out', '/rw/../secret/f', '/secret/../ro/f'] },
  list: { open: ['/rw'], closed: ['/', '/secret', '/rw/..'] },
  write: { open: ['/rw/f'], closed: ['/ro/f', '/secret/f', '/rw/out'] },
  take: { open: ['/rw/f'], closed: ['/ro/f', '/secret/f'] },
  create: { open: ['/rw/new'], closed: ['/ro/new', '/secret/new', '/new', '/rw/../new'] },
}

const words = (text: string): string[] => text.split(/\s+/)
const NEVER = words(`found set-policy set-goal grow remove-volume dissolve revoke vouch borrow end-grant set-group
  set-heir make-snapshot remove-snapshot begin-merge merge end-merge archive unarchive purge-trash release-trash purge
  fence tidy trimmed rebalance rebalanced restore-quorum add-conflict resolve-conflict conflicts trash-volume
  restore-volume tidy-volumes release-volume locate`)
const WHOLE_VOLUME = words(`remove-version pin unpin set-lifetime reserve unreserve drop-copy trash changes undelete
  put-key delete-key start-multipart put-part abort-multipart keys open-key key-writable multiparts parts`)
const WRITERS = words('stage draft abandon add-copy permit')
const WRITERS_CHANGES = words('draft abandon take-space delegate writing')
/** These name no path, and reach only what the sender holds. */
const HARMLESS = words('mount-batch unlock renew-locks recall')
const HARMLESS_CHANGES = words('drop unlock renew-locks return-space undelegate lease-reads return-reads renew unmount')
/** These act for no member, so any node may ask them. */
const PUBLIC = words(`volume signers held uploading open-references references uses damaged health tend snapshots merged
  groups group fate block archive-block conflict-count trashed-volumes`)

/** Sends only a request's type past the parser, and returns the code with which the catalog refuses it. */
function refusalOf({ catalog }: Job, type: string): string | undefined {
  const request = { type, by: OWNER, atMs: 0, grantId: ID, right: 'write' } as never
  try {
    if (QUERIES.includes(type)) catalog.read(request, WORKER)
    else catalog.apply(request, { index: 1_000, atMs: 0, peer: WORKER })
    return undefined
  } catch (thrown) {
    return asRoostError(thrown).code
  }
}

describe('the scope of a grant', () => {
  const typesIn = (cases: readonly Case[]): string[] => cases.map(([, make]) => make(OWN, 0).type)

  test('is tested for every type of command, query and change', () => {
    const tested = [...typesIn(REQUESTS), ...NEVER, ...WHOLE_VOLUME, ...WRITERS, ...HARMLESS, ...PUBLIC]
    expect(new Set(tested)).toEqual(new Set([...typesOf(catalogCommand), ...QUERIES]))
    expect(new Set([...typesIn(CHANGES), ...WRITERS_CHANGES, ...HARMLESS_CHANGES])).toEqual(
      new Set(typesOf(mountChange)),
    )
  })

  const cases = [...REQUESTS.map((one) => [one, 'try'] as const), ...CHANGES.map((one) => [one, 'tryChange'] as const)]
  for (const [[kind, make], send] of cases)
    test(`limits what ${send === 'try' ? 'the request' : "a mount's"} ${make(OWN, 0).type} may ${kind}`, () => {
      const outcomeAt = (path: string, isByNumber: boolean): string => {
        const job = new Job(MOUNTS)
        const [directory, name] = [path.slice(0, path.lastIndexOf('/') + 1), path.slice(path.lastIndexOf('/') + 1)]
        const isOfName = kind === 'take' || kind === 'create'
        const numbered = isOfName ? { at: job.inodeOf(directory), path: name } : { at: job.inodeOf(path), path: '' }
        const { version } = job.catalog.tree.inode(job.inodeOf(isOfName ? directory : path))
        return job[send](make(isByNumber ? numbered : { path }, version))
      }
      const hasNumbers = !('files' in make(OWN, 0))
      for (const [paths, outcome] of [[PATHS[kind].open, 'ok'] as const, [PATHS[kind].closed, 'EACCES'] as const])
        for (const path of paths)
          for (const isByNumber of hasNumbers && !path.includes('..') ? [false, true] : [false])
            expect([path, isByNumber, outcomeAt(path, isByNumber)]).toEqual([path, isByNumber, outcome])
    })

  test('never includes the settings, groups or snapshots, even for the whole volume', () => {
    const job = new Job([{ path: '/', use: 'write' }])
    for (const type of NEVER) expect([type, refusalOf(job, type)]).toEqual([type, 'EPERM'])
    expect([job.put('/secret/f'), job.read('/.snap/old/secret/f')]).toEqual(['ok', 'ok'])
    expect(job.try({ type: 'trash', path: '/', from: '' })).toBe('ok')
  })

  test('includes the trash, keys and pins only with the whole volume', () => {
    const job = new Job([...MOUNTS, { path: '/', use: 'read' }])
    for (const type of WHOLE_VOLUME) expect([type, refusalOf(job, type)]).toEqual([type, 'EACCES'])
  })

  test('gives a reader no space, and no capability to write', () => {
    const job = new Job([{ path: '/', use: 'read' }])
    for (const type of WRITERS) expect([type, refusalOf(job, type)]).toEqual([type, 'EACCES'])
    const fields = { ...AMEND, inodes: [job.inodeOf('/rw/f')], map: 1, bytes: 1, spareBytes: 0 }
    for (const type of WRITERS_CHANGES) expect([type, job.tryChange({ type, ...fields })]).toEqual([type, 'EACCES'])
    expect(job.try({ type: 'permit', right: 'read' })).toBe('ok')
    expect(new Job(MOUNTS).try({ type: 'permit', right: 'write' })).toBe('ok')
  })

  test('lets a job look at the ancestors of its paths, but not change them or the root of a mount', () => {
    const job = new Job([{ path: '/rw/a/b', use: 'write' }], (made) => ['/rw/a', '/rw/a/b'].map(made.mkdir, made))
    const look = (path: string): string => job.try({ type: 'look', place: { path }, isLink: true })
    expect(['/', '/rw', '/rw/a', '/rw/f'].map(look)).toEqual(['ok', 'ok', 'ok', 'EACCES'])
    expect(job.try({ type: 'set', place: { path: '/rw/a' }, mode: 0o777 })).toBe('EACCES')
    expect(job.try({ type: 'remove', place: { path: '/rw/a/b' }, isDirectory: true })).toBe('EACCES')
  })

  test('includes a snapshot only where it is named', () => {
    expect(new Job(MOUNTS).read('/.snap/old/ro/f')).toBe('EACCES')
    const job = new Job([{ path: '/.snap/old/ro', use: 'read' }])
    expect(['/.snap/old/ro/f', '/.snap/old/secret/f', '/ro/f'].map(job.read, job)).toEqual(['ok', 'EACCES', 'EACCES'])
    const open = (path: string): string =>
      job.try({ ...view({ at: job.inodeOf(path), path: '' }, opening(false)), tree: '/.snap/old' })
    expect(['/ro/f', '/secret/f'].map(open)).toEqual(['ok', 'EACCES'])
    expect(job.try({ ...view({ path: 'old' }, { type: 'stat' }), tree: '/.snap' })).toBe('ok')
    expect(job.try({ type: 'list', place: { path: '/.snap' }, after: '' })).toBe('EACCES')
  })

  test('keeps a removed file that a mount has open', () => {
    const job = new Job(MOUNTS)
    const at = job.inodeOf('/rw/f')
    expect(job.tryChange({ type: 'remove', place: OWN, isDirectory: false, keep: at })).toBe('ok')
    expect(job.try(view({ at, path: '' }, opening(true)))).toBe('ok')
  })

  test('follows a directory that is renamed, and finds one that replaces it', () => {
    const job = new Job(MOUNTS)
    job.execute({ type: 'rename', from: { path: '/rw' }, to: { path: '/secret/moved' } })
    job.mkdir('/rw')
    expect(['/secret/moved/f', '/rw/f', '/secret/f'].map(job.put, job)).toEqual(['ok', 'ok', 'EACCES'])
  })
})

describe('outputs', () => {
  const mkdirIn = (job: Job, path: string): string => job.try({ type: 'make-directory', place: { path }, mode: 0o755 })

  test('get their missing parents and temporary names, and nothing beside them', () => {
    const job = new Job([{ path: '/a/b/out', use: 'output' }])
    expect([job.put('/a'), job.try({ type: 'make-link', place: { path: '/a' }, target: '/' })]).toEqual([
      'EACCES',
      'EACCES',
    ])
    const temporary = `/a/b/.${ID}.1`
    for (const path of ['/a', '/a/b', temporary]) expect(mkdirIn(job, path)).toBe('ok')
    expect([`${temporary}/f`, '/a/f', '/a/b/out2', '/a/b/.f'].map(job.put, job)).toEqual([
      'ok',
      'EACCES',
      'EACCES',
      'EACCES',
    ])
    expect(job.try({ type: 'rename', from: { path: temporary }, to: { path: '/a/b/out' } })).toBe('ok')
    expect([job.put('/a/b/out/f'), job.try({ type: 'list', place: { path: '/a/b' }, after: '' })]).toEqual([
      'ok',
      'EACCES',
    ])
  })

  test('with a placeholder cover the names that start alike', () => {
    const job = new Job([{ path: '/rw/run-', use: 'output', isPrefix: true }])
    expect([mkdirIn(job, '/rw/run-7'), job.put('/rw/run-7/f'), job.put('/rw/f')]).toEqual(['ok', 'ok', 'EACCES'])
  })
})

describe('symbolic links', () => {
  test('are followed where the member has named them, also after they are changed', () => {
    const job = new Job([{ path: '/current', use: 'read' }], (made) => made.symlink('/current', 'ro'))
    expect(['/current/f', '/rw/f'].map(job.read, job)).toEqual(['ok', 'EACCES'])
    job.execute({ type: 'remove', place: { path: '/current' }, isDirectory: false })
    job.symlink('/current', 'rw')
    expect(job.read('/current/f')).toBe('ok')
    expect(new Job([{ path: '/rw/out', use: 'output' }]).put('/rw/out')).toBe('ok')
    expect(new Job([...MOUNTS, { path: '/rw/out', use: 'input' }]).read('/rw/out')).toBe('ok')
  })

  test('in an input are followed for reading, and no further', () => {
    const job = new Job([{ path: '/ro', use: 'input' }], (made) => made.symlink('/ro/more', '../rw'))
    expect(['/ro/out', '/ro/more/f', '/ro/more/out'].map(job.read, job)).toEqual(['ok', 'ok', 'ok'])
    expect([job.put('/ro/out'), job.read('/secret/f'), job.read('/ro/more/../secret/out')]).toEqual([
      'EACCES',
      'EACCES',
      'EACCES',
    ])
  })

  test('that the job makes lead nowhere, even if it presents its grant again', () => {
    const job = new Job([...MOUNTS, { path: '/rw/in', use: 'input' }, { path: '/result', use: 'output' }])
    for (const path of ['/rw/in', '/result'])
      expect(job.try({ type: 'make-link', place: { path }, target: '/secret' })).toBe('ok')
    job.present()
    expect([job.read('/rw/in/f'), job.put('/result/f'), job.read('/secret/f')]).toEqual(['EACCES', 'EACCES', 'EACCES'])
  })

  test("do not give a reader the key of an archived file's map", () => {
    const job = new Job(MOUNTS)
    const query = { type: 'archive-list', grantId: ID, place: { path: '/rw' }, after: '', isFreedOnly: false } as const
    expect(job.query(query, WORKER)).toMatchObject({ entries: [{ path: '/rw/f' }] })
  })
})

describe('the life of a grant', () => {
  const end = signed({ ends: ID })

  test('authorises only the node that has presented it, and only requests that name it', () => {
    const job = new Job(MOUNTS)
    const open = { type: 'open', place: OWN }
    const outcomes = [
      job.try(open, ANOTHER),
      job.try({ ...open, grantId: undefined }),
      job.try({ ...open, grantId: 'b'.repeat(24) }),
    ]
    expect(new Set(outcomes)).toEqual(new Set(['SIGNATURE_REQUIRED']))
  })

  test('rejects a grant whose scope was changed or removed, and an end that is used as one', () => {
    const job = new Job(MOUNTS)
    const { scope, ...bare } = job.grant
    for (const loan of [bare, { ...bare, scope: { ...scope!, paths: [] } }, end])
      expect(() => job.execute({ type: 'borrow', loan }, WORKER)).toThrow('has not granted')
    expect(() => job.execute({ type: 'end-grant', end: { ...end, ends: 'b'.repeat(24) } })).toThrow('has not granted')
  })

  test('ends on all nodes, also in a replica that restores a snapshot', () => {
    const job = new Job(MOUNTS)
    job.present(ANOTHER)
    for (const _ of [1, 2]) job.execute({ type: 'end-grant', end }, ANOTHER)
    const [chunks, load] = [[...job.catalog.snapshot()], job.catalog.restore()]
    for (const chunk of chunks) load(chunk)
    for (const node of [WORKER, ANOTHER]) {
      expect(job.try({ type: 'permit', right: 'read' }, node)).toBe('SIGNATURE_REQUIRED')
      expect(() => job.present(node)).toThrow('the job has ended')
    }
  })

  test('has expired by the time that its end is forgotten, even if it was never presented', () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'end-grant', end })
    fixture.advance(VOLUME_GRANT_MS)
    fixture.execute({ type: 'end-grant', end: signed({ ends: 'b'.repeat(24) }) })
    expect(fixture.catalog.rows.grants.known.size).toBe(1)
    const loan = signed({ scope: { id: ID, paths: MOUNTS } })
    expect(() => fixture.execute({ type: 'borrow', loan }, WORKER)).toThrow('has expired')
  })
})
