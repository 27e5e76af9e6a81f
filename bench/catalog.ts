/** Measures catalog operations on a large directory: create, list, volume snapshots and Raft snapshots. */
import { seededRng, SnapshotTable, shape } from '../overlay/index.ts'
import { CatalogFixture } from '../test/xfs/protocol/catalog/catalog-fixture.ts'
import { header, quick, row, summary } from './support/report.ts'

const filesCount = quick ? 20_000 : 1_000_000
const samplesCount = 1_000

header('Cost of catalog operations on a large directory', { filesCount, samplesCount })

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
row('create a file, small directory (1,000)', few, 'µs')
row('create a file, large directory', times(write), 'µs', summary(few).median)
row('list 100 entries, small directory (1,000)', fewListed, 'µs')
row('list 100 entries, large directory', times(list), 'µs', summary(fewListed).median)

row('create a volume snapshot', [msOf(() => void fixture.execute({ type: 'make-snapshot', name: 'all' }))], 'ms')
row('create a file after the snapshot', times(write), 'µs', summary(few).median)
const first = fixture.query({ type: 'list', place: { path: '/.snap/all' }, after: '' })
const names = first.type === 'entries' ? first.entries.map(({ name }) => name) : []
const removed = names.map(
  (name) =>
    1_000 * msOf(() => void fixture.execute({ type: 'remove', place: { path: `/${name}` }, isDirectory: false })),
)
row('remove a file that is in the snapshot', removed, 'µs')
row(
  'list 100 entries in the snapshot',
  times(() => void fixture.query({ type: 'list', place: { path: '/.snap/all' }, after: nameOf(0).slice(1) })),
  'µs',
  summary(fewListed).median,
)
row('remove the snapshot', [msOf(() => void fixture.execute({ type: 'remove-snapshot', name: 'all' }))], 'ms')

const table = new SnapshotTable(shape.integer())
for (let key = 0; key < filesCount; key++) table.set(String(key), key)
const beginMs = [msOf(() => table.snapshot().next())]
row('start a Raft snapshot of a plain table', beginMs, 'ms')
let drawing: Iterator<unknown>
row(
  'start a Raft snapshot of the catalog',
  [msOf(() => void (drawing = fixture.catalog.snapshot()[Symbol.iterator]()))],
  'ms',
  beginMs[0],
)
const chunksMs: number[] = []
for (let isDone = false; !isDone;) chunksMs.push(msOf(() => void (isDone = drawing.next().done === true)))
row('produce one Raft snapshot chunk', chunksMs, 'ms')
row('heap per file', [process.memoryUsage().heapUsed / filesCount], 'B')
