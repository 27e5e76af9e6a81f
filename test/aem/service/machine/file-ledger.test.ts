import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { markOf } from '../../../../aem/execution/index.ts'
import { FileLedger } from '../../../../aem/service/machine/file-ledger.ts'

const capacity = { cores: 4, memoryBytes: 0 }
const unit = { unitId: 'u', cores: 1, memoryBytes: 0, fromMs: 0, isInReservation: false }
const ENDED = { pid: process.pid, begun: 'earlier' }
const grant = (): undefined => undefined

function twoDaemons() {
  const directory = mkdtempSync(join(tmpdir(), 'roost-ledger-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const launcher = { capacity, orderOf: () => undefined, directoryOf: () => expect.unreachable() }
  const open = (name: string) =>
    new FileLedger({ directory, name, launcher, dataDir: directory, prepare() {}, log: { warn() {} } })
  const [one, other] = [open('a'), open('b')]
  one.publish({ capacity: { ...capacity, cores: 3 }, units: [unit], reservations: [] })
  return { one, other, file: join(directory, 'a.json') }
}

test("one daemon decides at a time, and sees the other's claims", () => {
  const { one, other } = twoDaemons()
  expect(one.exclusively(() => other.exclusively(grant))).toContain('is allocating')
  expect(other.exclusively(grant)).toBeUndefined()
  expect(other.others).toMatchObject([{ units: [unit] }])
  expect([one.pinnedCount, other.pinnedCount]).toEqual([0, 3])
})

test.each([
  ['stands while its process runs', { daemon: ENDED }, markOf(process.pid), 1],
  ['ends with its process', { daemon: ENDED }, ENDED, 0],
  ['ends with a reboot', { bootId: 'earlier' }, markOf(process.pid), 0],
])("a dead daemon's claim %s", (_, changes, process, count) => {
  const { other, file } = twoDaemons()
  writeFileSync(
    file,
    JSON.stringify({
      ...JSON.parse(readFileSync(file, 'utf8')),
      ...changes,
      units: [{ ...unit, processes: [process] }],
    }),
  )
  expect(other.exclusively(grant)).toBeUndefined()
  expect(other.others).toHaveLength(count)
})

test.each(['', '{"version":2}'])('the entry %j stops all grants, unless it predates the boot', (text) => {
  const { other, file } = twoDaemons()
  writeFileSync(file, text)
  expect(other.exclusively(grant)).toContain('roost doctor')
  expect(other.check()).toMatchObject({ state: 'failed', detail: expect.stringContaining(file) })
  utimesSync(file, 0, 0)
  expect(other.exclusively(grant)).toBeUndefined()
})
