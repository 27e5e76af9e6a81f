import { expect, test } from 'vitest'
import type { PublishedFile, Publishing } from '../../../overlay/contract/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import type { CatalogCommand, CatalogQuery, FileWriter, VolumeSession } from '../../../xfs/protocol/index.ts'
import { publish } from '../../../xfs/service/publication.ts'
import { CatalogFixture, OTHER } from '../protocol/catalog/catalog-fixture.ts'

/** Atomic publication of directories, with a real catalog and publishers that crash at every step. */

/** A publisher that crashes after a given number of catalog requests. */
class Publisher {
  readonly kept: CatalogFixture
  readonly #stepsMax: number
  readonly #seen: () => void
  readonly ending = new AbortController()
  stepsCount = 0

  constructor(fixture: CatalogFixture, stepsMax = Infinity, seen: () => void = () => {}) {
    this.kept = fixture
    this.#stepsMax = stepsMax
    this.#seen = seen
  }

  publish(turn: number, names: readonly string[], by = 'job.0'): Promise<void> {
    const publishing = {
      directory: '/results/a',
      by,
      turn,
      files: filesOf(names),
      signal: this.ending.signal,
    }
    return publish(this.#volume, this.#writer, publishing satisfies Publishing)
  }

  readonly #volume = {
    name: 'home',
    query: async (_type: string, query: CatalogQuery) => this.#step(() => this.kept.query(query)),
    execute: async (_type: string, command: CatalogCommand) => this.#step(() => this.kept.execute(command)),
  } as unknown as VolumeSession

  readonly #writer = {
    write: async (_volume: VolumeSession, path: string) => this.#step(() => this.kept.write(path, 5)),
  } as unknown as FileWriter

  #step<Result>(act: () => Result): Result {
    if (this.stepsCount >= this.#stepsMax) throw new Error('dead')
    this.stepsCount++
    const result = act()
    this.#seen()
    return result
  }
}

async function* filesOf(names: readonly string[]): AsyncGenerator<PublishedFile, void, void> {
  for (const name of names) yield { name, mode: 0o644, bytes: (async function* () {})() }
}

function namesIn(fixture: CatalogFixture, path: string): string[] | undefined {
  try {
    const reply = fixture.query({ type: 'list', place: { path }, after: '' })
    return reply.type === 'entries' ? reply.entries.map(({ name }) => name) : []
  } catch (thrown) {
    expect(asRoostError(thrown).code).toBe('ENOENT')
    return undefined
  }
}

test('a crash at any step never exposes a partial directory, and a retry completes it', async () => {
  const whole = new Publisher(new CatalogFixture())
  await whole.publish(1, ['a', 'b/c'])
  for (let stepsMax = 0; stepsMax <= whole.stepsCount; stepsMax++) {
    const fixture = new CatalogFixture()
    const seen = (): void => expect([undefined, ['a', 'b']]).toContainEqual(namesIn(fixture, '/results/a'))
    await new Publisher(fixture, stepsMax, seen).publish(1, ['a', 'b/c']).catch(() => {})
    await new Publisher(fixture, Infinity, seen).publish(1, ['a', 'b/c'])
    expect(namesIn(fixture, '/results/a')).toEqual(['a', 'b'])
    expect(namesIn(fixture, '/results')).toEqual(['a'])
  }
})

test('a later attempt replaces an earlier one without mixing their files, wherever either crashes', async () => {
  const counted = new Publisher(new CatalogFixture())
  await counted.publish(1, ['old'])
  const first = counted.stepsCount
  await counted.publish(2, ['new'])
  for (let stepsMax = 0; stepsMax <= counted.stepsCount - first; stepsMax++) {
    const fixture = new CatalogFixture()
    const seen = (): void => expect([undefined, ['old'], ['new']]).toContainEqual(namesIn(fixture, '/results/a'))
    await new Publisher(fixture, stepsMax % (first + 1), seen).publish(1, ['old']).catch(() => {})
    await new Publisher(fixture, stepsMax, seen).publish(2, ['new']).catch(() => {})
    await new Publisher(fixture, Infinity, seen).publish(3, ['new'])
    expect(namesIn(fixture, '/results/a')).toEqual(['new'])
    expect(namesIn(fixture, '/results')).toEqual(['a'])
  }
})

test('a delayed earlier attempt does not replace a later one', async () => {
  const fixture = new CatalogFixture()
  await new Publisher(fixture).publish(2, ['new'])
  await expect(new Publisher(fixture).publish(1, ['old'])).rejects.toMatchObject({ code: 'ESTALE' })
  expect(namesIn(fixture, '/results')).toEqual(['a'])
  expect(namesIn(fixture, '/results/a')).toEqual(['new'])
})

test('an attempt that is cancelled at any step leaves a published directory', async () => {
  for (let cancelledAt = 1, isOver = false; !isOver; cancelledAt++) {
    const fixture = new CatalogFixture()
    await new Publisher(fixture).publish(1, ['old'])
    const later: Publisher = new Publisher(fixture, Infinity, () => {
      if (later.stepsCount >= cancelledAt) later.ending.abort()
    })
    const [{ status }] = await Promise.allSettled([later.publish(2, ['new'])])
    expect(namesIn(fixture, '/results')).toEqual(['a'])
    expect(namesIn(fixture, '/results/a')).toEqual([status === 'fulfilled' ? 'new' : 'old'])
    isOver = !later.ending.signal.aborted
  }
})

test("a user's directory that takes the place of the published one at any step is kept", async () => {
  let refusedCount = 0
  for (let writtenAt = 1, isOver = false; !isOver; writtenAt++) {
    const fixture = new CatalogFixture()
    await new Publisher(fixture).publish(1, ['old'])
    const publisher: Publisher = new Publisher(fixture, Infinity, () => {
      if (publisher.stepsCount !== writtenAt || !namesIn(fixture, '/results/a')) return
      fixture.execute({ type: 'rename', from: { path: '/results/a' }, to: { path: '/moved' } })
      fixture.execute({ type: 'make-directory', place: { path: '/results/a' }, mode: 0o755 })
      fixture.write('/results/a/mine', 5)
    })
    await publisher.publish(2, ['new']).catch((thrown: unknown) => {
      expect(thrown).toMatchObject({ code: 'EEXIST' })
      refusedCount++
    })
    expect(namesIn(fixture, '/results')).toEqual(['a'])
    expect(namesIn(fixture, '/results/a')).toEqual([namesIn(fixture, '/moved') ? 'mine' : 'new'])
    isOver = publisher.stepsCount < writtenAt
  }
  expect(refusedCount).toBeGreaterThan(0)
})

test("does not replace another publisher's directory", async () => {
  const fixture = new CatalogFixture()
  await new Publisher(fixture).publish(1, ['theirs'], 'another.0')
  await expect(new Publisher(fixture).publish(5, ['ours'])).rejects.toMatchObject({ code: 'EEXIST' })
  expect(namesIn(fixture, '/results/a')).toEqual(['theirs'])
})

test('a directory keeps its permissions when it is published, and published again', async () => {
  const fixture = new CatalogFixture()
  const place = { path: '/results/a' }
  for (const path of ['/results', place.path]) fixture.execute({ type: 'make-directory', place: { path }, mode: 0o700 })
  fixture.execute({
    type: 'set-access',
    place,
    changes: [{ of: 'member', member: OTHER, rights: 5, isDefault: false }],
  })
  for (const turn of [1, 2]) {
    await new Publisher(fixture).publish(turn, ['f'])
    expect(fixture.query({ type: 'look', place, isLink: true })).toMatchObject({
      entry: { mode: 0o750, members: { [OTHER]: 5 } },
    })
  }
})

test('a private directory stays private, wherever an attempt to replace it crashes', async () => {
  const place = { path: '/results/a' }
  for (let stepsMax = 0, isOver = false; !isOver; stepsMax++) {
    const fixture = new CatalogFixture()
    await new Publisher(fixture).publish(1, ['old'])
    fixture.execute({ type: 'set', place, mode: 0o700 })
    const [{ status }] = await Promise.allSettled([new Publisher(fixture, stepsMax).publish(2, ['new'])])
    await new Publisher(fixture).publish(3, ['new'])
    expect(fixture.query({ type: 'look', place, isLink: true })).toMatchObject({ entry: { mode: 0o700 } })
    isOver = status === 'fulfilled'
  }
})
