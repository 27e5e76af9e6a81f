/** What does a directory with a million files cost its catalog: a new file, a page, a snapshot of the volume, one for other replicas? */
import { seededRng, SnapshotTable, shape } from '../overlay/index.ts'
import { CatalogFixture } from '../test/xfs/protocol/catalog/catalog-fixture.ts'
import { header, quick, row, summary } from './support/report.ts'

const filesCount = quick ? 20_000 : 1_000_000
const samplesCount = 1_000

header('What does a directory with a million files cost its catalog?', { filesCount, samplesCount })

const fixture = new CatalogFixture()
const rng = seededRng(1)
const nameOf = (number: number): string => `/file-${rng.next().toString(36)}-${number}`
const msOf = (act: () => void): number => {
  const fromMs = performance.now()
  act()
  return performance.now() - fromMs
}
const times = (act: () => void): number[] => Array.from({ length: samplesCount }, () => 1_000 * msOf(act))

let number = 0
const write = (): void => void fixture.write(nameOf(number++), 5_000)
const list = (): void => void fixture.query({ type: 'list', place: { path: '/' }, after: nameOf(0).slice(1) })
const few = times(write)
const fewListed = times(list)
while (number < filesCount) write()
global.gc?.()
row('a new file among a thousand', few, 'µs')
row('a new file among all', times(write), 'µs', summary(few).median)
row('a page of a hundred among a thousand', fewListed, 'µs')
row('a page of a hundred among all', times(list), 'µs', summary(fewListed).median)

row(
  'to make a snapshot of the volume',
  [msOf(() => void fixture.execute({ type: 'make-snapshot', name: 'all' }))],
  'ms',
)
row('a new file after it', times(write), 'µs', summary(few).median)
const first = fixture.query({ type: 'list', place: { path: '/.snap/all' }, after: '' })
const names = first.type === 'entries' ? first.entries.map(({ name }) => name) : []
const removed = names.map(
  (name) =>
    1_000 * msOf(() => void fixture.execute({ type: 'remove', place: { path: `/${name}` }, isDirectory: false })),
)
row('to remove a file that it has', removed, 'µs')
row(
  'a page of a hundred in it',
  times(() => void fixture.query({ type: 'list', place: { path: '/.snap/all' }, after: nameOf(0).slice(1) })),
  'µs',
  summary(fewListed).median,
)
row('to remove it', [msOf(() => void fixture.execute({ type: 'remove-snapshot', name: 'all' }))], 'ms')

const table = new SnapshotTable(shape.integer())
for (let key = 0; key < filesCount; key++) table.set(String(key), key)
const beginMs = [msOf(() => table.snapshot().next())]
row('to begin a snapshot of a plain table', beginMs, 'ms')
let drawing: Iterator<unknown>
row(
  'to begin that of the catalog',
  [msOf(() => void (drawing = fixture.catalog.snapshot()[Symbol.iterator]()))],
  'ms',
  beginMs[0],
)
const chunksMs: number[] = []
for (let isDone = false; !isDone;) chunksMs.push(msOf(() => void (isDone = drawing.next().done === true)))
row('one chunk of it', chunksMs, 'ms')
row('a file, in memory', [process.memoryUsage().heapUsed / filesCount], 'B')
