import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MachineLending, type OfferChange } from '../../../node/lending/index.ts'
import { readPowerSupplies } from '../../../node/measure/battery.ts'
import { RoostError } from '../../../overlay/index.ts'

// While `code` is set, the offer cannot be written.
const fault = vi.hoisted(() => ({ code: undefined as 'DISK_FULL' | 'STORE_FAILED' | undefined }))
vi.mock('../../../lib/common/disk/write-file.ts', async (original) => {
  const real = await original<typeof import('../../../lib/common/disk/write-file.ts')>()
  const writeFileAtomic: typeof real.writeFileAtomic = (...given) =>
    fault.code ? Promise.reject(new RoostError(fault.code, 'cannot write')) : real.writeFileAtomic(...given)
  return { ...real, writeFileAtomic }
})

function machine() {
  fault.code = undefined
  const directory = mkdtempSync(join(tmpdir(), 'roost-offer-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'offer.json')
  const runtime = { nowMs: 0, wallMs: new Date(2026, 10, 23, 7, 59).getTime() }
  const resource = { lent: 4, total: 4 }
  const jobs = {
    ...{ load: 0, idleMs: 0, diskBytes: 0, suspendedCount: 0 },
    apply: async () => {},
    resources: () => ({ cores: resource, memory: resource, gpus: resource }),
    ownerCpuLoad: async (): Promise<number> => jobs.load,
    ownerIdleMs: async (): Promise<number> => jobs.idleMs,
    jobIds: () => ['abc', 'abc', 'abd'],
    ownerGpuLoad: () => Promise.reject(new Error('the driver has failed')),
  }
  return {
    ...{ directory, path, jobs, runtime },
    async open(change?: OfferChange): Promise<MachineLending> {
      return Object.assign(
        await MachineLending.open({ path, runtime, owner: () => 'ada', log: { info() {}, warn() {} } }, change),
        {
          jobs,
        },
      )
    },
    /** Advances the clocks, takes a sample, and returns the reason for the pause, if any. */
    async after(ms: number, lending: MachineLending): Promise<string | undefined> {
      runtime.nowMs += ms
      runtime.wallMs += ms
      await lending.check()
      return lending.pause?.reason
    },
  }
}

test('merges changes, keeps them across restarts, and ignores an invalid one', async () => {
  const { open } = machine()
  const lending = await open({ cores: 2, gpus: 1 })
  await lending.setOffer({ gpus: null, diskBytes: 9 })
  await expect(lending.setOffer({ cores: 3, when: 'Huor > 1' })).rejects.toThrow('Huor')
  expect((await open()).limits).toEqual({ cores: 2, diskBytes: 9 })
  const { warnings } = await lending.setOffer({ reset: true, gpus: 5 })
  expect(warnings).toEqual(['--gpus is more than this machine has to lend'])
  expect((await open()).limits).toEqual({ gpus: 5 })
})

test.each(['check', 'stop'] as const)('applies changes on a full disk, warns, and saves them at a %s', async (step) => {
  const { open } = machine()
  const lending = await open()
  fault.code = 'STORE_FAILED'
  await expect(lending.setOffer({ cores: 1 })).rejects.toThrow('cannot write')
  fault.code = 'DISK_FULL'
  await lending.setOffer({ diskBytes: 9 })
  await lending.evict({ jobId: 'abc' })
  await lending.check()
  expect((await lending.startPause({})).warnings).toEqual([expect.stringContaining('in force but not saved')])
  const changed = { limits: { diskBytes: 9 }, evictions: [{ job: 'abc' }], refusal: 'paused by its owner' }
  expect(lending).toMatchObject(changed)
  expect((await open()).limits).toEqual({})
  fault.code = undefined
  await lending[step]()
  expect(lending.report().warnings).toEqual([])
  expect(await open()).toMatchObject(changed)
})

test("follows the owner's idle time, for other members only", async () => {
  const { open, jobs, after } = machine()
  await open({ when: 'IdleMinutes >= 15', exemptsOwner: true })
  const lending = await open()
  jobs.idleMs = 900_000
  expect(await after(5_000, lending)).toBeUndefined()
  jobs.idleMs = 0
  const reason = await after(5_000, lending)
  expect(lending.attributes()).toEqual({ OwnerOnly: 'ada', PausedForOthers: reason })
  expect(lending.report().offer).not.toHaveProperty('exemptsOwner')
  await lending.startPause({})
  expect(lending.attributes()).toEqual({ Maintenance: 'paused by its owner' })
})

test('keeps an eviction across pauses and restarts, until it expires or is ended', async () => {
  const { open, runtime } = machine()
  const lending = await open()
  await expect(lending.evict({ jobId: 'ab' })).rejects.toThrow('several jobs')
  await expect(lending.evict({ jobId: '_1' })).rejects.toThrow('no job')
  await lending.evict({ jobId: 'abc_7' })
  await lending.evict({ jobId: 'abd', forMs: 7_200_000 })
  await lending.startPause({})
  await lending.endPause()
  expect((await open()).evictions).toMatchObject([{ job: 'abc' }, { job: 'abd' }])
  runtime.wallMs += 3_600_000
  expect(lending.evictions).toMatchObject([{ job: 'abd' }])
  expect(await lending.evict({ jobId: 'abd', forMs: 0 })).not.toHaveProperty('evictions')
})

test.each([
  ['18:00-08:00', 1],
  ['18:00-09:10 && OwnerCpuLoad < 1', 71],
  ['!Weekend', 5 * 1_440 - 479],
  ['OwnerCpuLoad < 1', Infinity],
])('with %s, the lending hours end in %d minutes', async (when, minutes) => {
  const { open, after } = machine()
  const lending = await open({ when })
  await after(0, lending)
  expect(lending.lentMs).toBe(minutes * 60_000)
})

test.each([
  [undefined, undefined],
  ['!Weekend', (5 * 1_440 - 479) * 60_000 + 5_000],
  ['Weekend', 60_000],
  ['!Weekend && OwnerCpuLoad < 1', 60_000],
])('with %s, jobs may run for %s ms without the daemon', async (when, inMs) => {
  const { open, after } = machine()
  const lending = await open({ when })
  await after(0, lending)
  expect(lending.curfew?.inMs).toBe(inMs)
})

test('stores a range of hours as an expression', async () => {
  const { open } = machine()
  await open({ when: '18:00-08:00' })
  expect((await open()).report().offer.when).toBe('Hour >= 18 || Hour < 8')
})

test('lends nothing if the stored offer is damaged, until it is set again', async () => {
  const { open, path } = machine()
  writeFileSync(path, '{"offer": {"cores": ')
  const lending = await open()
  await expect(lending.endPause()).rejects.toThrow(path)
  expect(lending.refusal).toContain('cannot be read')
  await lending.setOffer({ cores: 1 })
  expect(lending.refusal).toBeUndefined()
})

test('moves jobs at once for a long pause, never for a short one, and ends a pause on time', async () => {
  const { open, runtime, after } = machine()
  const lending = await open()
  expect((await lending.startPause({})).pause?.moveAtMs).toBe(runtime.wallMs + 120_000)
  expect((await lending.startPause({ forMs: 60_000 })).pause).not.toHaveProperty('moveAtMs')
  expect((await lending.startPause({ forMs: 7_200_000 })).pause?.moveAtMs).toBe(runtime.wallMs)
  const restarted = await open()
  expect(await after(7_199_999, restarted)).toContain('paused by its owner until')
  expect(await after(1, restarted)).toBeUndefined()
})

test('gives jobs a deadline to leave only if the owner sets one, even after a restart', async () => {
  const { open, runtime } = machine()
  const lending = await open()
  await lending.startPause({ forMs: 300_000 })
  expect((await open()).pause).toMatchObject({ isFlexible: true, untilMs: runtime.wallMs + 300_000 })
  await lending.startPause({ moveAfterMs: 0 })
  expect((await open()).pause).toMatchObject({ isFlexible: false, moveAtMs: runtime.wallMs })
  await lending.setOffer({ moveAfterMs: 1_000 })
  expect((await lending.startPause({})).pause).toMatchObject({ isFlexible: false, moveAtMs: runtime.wallMs + 1_000 })
})

test('follows the clock without delay, even after `resume`', async () => {
  const { open, after } = machine()
  const lending = await open({ when: 'Hour != 8' })
  expect(lending.pause).toBeUndefined()
  expect(await after(60_000, lending)).toBe('paused outside its hours')
  expect((await lending.endPause()).pause).toBeDefined()
  expect(await after(3_600_000, lending)).toBeUndefined()
})

test("ignores a spike in the owner's load, and a lull in it", async () => {
  const { open, jobs, after } = machine()
  const lending = await open({ when: 'OwnerCpuLoad < 0.5' })
  expect(lending.refusal).toContain('measured')
  let states = ''
  for (const load of '010110001000000000') {
    jobs.load = Number(load)
    states += (await after(5_000, lending)) ? 'p' : '-'
  }
  expect(states).toBe('----ppppppppppp---')
})

test('pauses if a load cannot be measured', async () => {
  const lending = await machine().open()
  expect((await lending.setOffer({ when: 'OwnerGpuLoad < 0.5' })).pause).toBeDefined()
})

test('divides one disk limit between jobs and the file store', async () => {
  const { open, jobs } = machine()
  const lending = await open({ diskBytes: 100 })
  lending.store = { usedBytes: 30, capacityBytes: 1_000 }
  jobs.diskBytes = 50
  expect(lending.disk).toEqual({ jobsBytes: 70, isStoreOver: false })
  expect(lending.storeBytesMax).toBe(50)
  await lending.setOffer({ diskBytes: 20 })
  expect(lending.disk).toEqual({ jobsBytes: 4, isStoreOver: true })
  expect(lending.refusal).toContain('used up')
})

test("reads a laptop's battery, but not that of its mouse", () => {
  const { directory } = machine()
  const supply = (name: string, files: Record<string, string>): unknown => {
    mkdirSync(join(directory, name))
    for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, name, file), `${text}\n`)
    return readPowerSupplies(directory)
  }
  const battery = { type: 'Battery', status: 'Discharging', capacity: '40' }
  expect(supply('mouse', { ...battery, scope: 'Device' })).toEqual({ OnBattery: false, Battery: 100 })
  expect(supply('BAT0', battery)).toEqual({ OnBattery: true, Battery: 40 })
  expect(supply('AC', { type: 'Mains', online: '1' })).toEqual({ OnBattery: false, Battery: 40 })
})
