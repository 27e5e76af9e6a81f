import { expect, test } from 'vitest'
import { quotaPeriodAt, type ComputeClaim } from '../../../overlay/index.ts'
import { QuotaLedger } from '../../../overlay/quota/ledger.ts'
import type { LedgerCommand } from '../../../overlay/quota/messages.ts'

const [LEADER, WORKER, OTHER] = ['a', 'b', 'c'].map((letter) => letter.repeat(52)) as [string, string, string]
const wallMs = Date.UTC(2028, 1, 29, 12)
const accounts = [{ key: 'bob', period: 'month', cores: 4, coreHours: 3_600_000, storageBytes: 100 }] as const
const claim: ComputeClaim = { id: 'unit', accounts, cores: 3, gpus: 0, unitsCount: 1, isLeased: true, isHeld: false }
const compute = { type: 'compute', wallMs, releases: [], claims: [], isComplete: false } as const
const storage = {
  type: 'storage',
  volume: 'home',
  term: 2,
  serial: 1,
  proof: 'secret',
  replicas: [WORKER],
  accounts,
  usedBytes: 60,
  keptBytes: 60,
  wantedBytes: [],
} as const

function open() {
  const ledger = new QuotaLedger({ runtime: { self: LEADER, wallMs }, replicas: () => [] })
  let index = 0
  const send = (peer: string, command: LedgerCommand): any => {
    ledger.admit(command, peer)
    return ledger.apply(command, { peer, index: ++index, atMs: 0 })
  }
  send(LEADER, { type: 'create', name: 'first' })
  const register = (peer: string): number => send(peer, { type: 'register' }).epoch
  const use = (): any => (ledger.read({ type: 'use', accounts, wallMs }, LEADER) as any).uses[0]
  return { ledger, send, register, use }
}

test.each([
  ['day', '2028-02-29', '2028-03-01'],
  ['week', '2028-02-28', '2028-03-06'],
  ['month', '2028-02-01', '2028-03-01'],
  ['quarter', '2028-01-01', '2028-04-01'],
  ['year', '2028-01-01', '2029-01-01'],
] as const)('the %s of a leap day lasts from %s to %s', (period, from, until) => {
  const span = { fromMs: Date.parse(from), untilMs: Date.parse(until) }
  for (const atMs of [span.fromMs, wallMs, span.untilMs - 1]) expect(quotaPeriodAt(period, atMs)).toEqual(span)
})

test('a snapshot restores allocations, epochs, core time and allowances', () => {
  const [source, copy] = [open(), open()]
  const epoch = source.register(WORKER)
  source.send(WORKER, { ...compute, epoch, claims: [claim] })
  source.send(WORKER, storage)
  expect(copy.use().cores).toBe(0)
  const load = copy.ledger.restore()
  for (const chunk of source.ledger.snapshot()) load(structuredClone(chunk))
  expect(copy.use()).toEqual({ cores: 3, gpus: 0, coreHours: 0, prepaid: 540_000, storageBytes: 60 })
  copy.send(WORKER, { ...compute, epoch, releases: [{ id: 'unit', endedMs: wallMs }] })
  expect(copy.use()).toMatchObject({ cores: 0, coreHours: 0, prepaid: 0 })
})

test('delayed commands of a restarted worker or a replaced catalog leader have no effect', () => {
  const { send, register } = open()
  const epoch = register(WORKER)
  register(WORKER)
  expect(() => send(WORKER, { ...compute, epoch, claims: [claim] })).toThrow('registered again')
  send(WORKER, storage)
  expect(() => send(WORKER, { ...storage, term: 1, serial: 9, keptBytes: 0 })).toThrow('newer report')
})

test("a node cannot free another node's grants, or spend another period's core-hours", () => {
  const { send, register, use } = open()
  send(WORKER, { ...compute, epoch: register(WORKER), claims: [claim] })
  send(WORKER, storage)
  const epoch = register(OTHER)
  send(OTHER, { ...compute, epoch, releases: [{ id: 'unit', endedMs: wallMs }], isComplete: true })
  expect(() => send(OTHER, { type: 'expire', wallMs, removed: [WORKER] })).toThrow('leader')
  expect(() => send(OTHER, { ...storage, term: 9, proof: '', usedBytes: 0 })).toThrow('only a catalog replica')
  expect(() => send(OTHER, { ...compute, epoch, wallMs: wallMs + 86_400_000 })).toThrow('clocks')
  expect(use()).toMatchObject({ cores: 3, storageBytes: 60 })
})
