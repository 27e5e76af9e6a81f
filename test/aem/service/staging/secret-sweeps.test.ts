import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { InputFiles } from '../../../../aem/data/store/index.ts'
import { readMountRecord, writeMountRecord } from '../../../../aem/execution/mounts/mount-record.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { unitNotFound } from '../../../../aem/execution/unit.ts'
import { SECRETS_INPUT, type JobState, type UnitOrder } from '../../../../aem/protocol/index.ts'
import { DiskCipher } from '../../../../aem/secrets/index.ts'
import { InputSweep } from '../../../../aem/service/keepers/index.ts'
import { UnitSecretSweep } from '../../../../aem/service/staging/index.ts'
import { openDatabase, openUnitStore } from '../../../../aem/store/index.ts'
import { NONCE_BYTES, RoostError, type ErrorCode } from '../../../../overlay/index.ts'
import { orderFor, temporaryDirectory } from '../../execution/fixture.ts'

const JOB = 'a'.repeat(26)
const HOUR_MS = 3_600_000
const INPUTS = [SECRETS_INPUT, 'plain'].map((name) => ({ name, bytes: name.length, sha256: sha256Of(name) }))

function fail(thrown: unknown): never {
  throw thrown
}

interface Knowledge {
  controlled?: JobState
  logged?: JobState
  /** The controller's answer, or the error of asking for it. */
  answer?: JobState | ErrorCode
  keepers?: string[]
  isAnyNodeDown?: boolean
}

/** Returns a node that stored a job's inputs before its last restart. */
async function replica(known: Knowledge) {
  const [root, cipher] = [temporaryDirectory(), new DiskCipher({ sign: () => Buffer.from('key') })]
  const write = (files: InputFiles) =>
    files.write(JOB, INPUTS, new Map(INPUTS.map(({ name }) => [name, Buffer.from(name)])))
  await write(new InputFiles(root, cipher))
  const [inputs, clock] = [new InputFiles(root, cipher), { nowMs: 0, wallMs: Date.now() }]
  const jobIn = (state: JobState | undefined) => state && { state, inputs: INPUTS, controller: 'origin' }
  const discarded: string[] = []
  const sweep = new InputSweep({
    discardFolder: async (jobId) => void discarded.push(jobId),
    self: 'self',
    pins: async () => new Map(),
    replicates: () => (known.controlled ?? known.logged) !== undefined,
    isAnyNodeDown: () => known.isAnyNodeDown === true,
    inputs,
    clock,
    controlled: () => jobIn(known.controlled),
    logged: () => jobIn(known.logged),
    async look() {
      const { answer = 'PEER_UNREACHABLE' } = known
      if (/^[A-Z]/.test(answer)) throw new RoostError(answer as ErrorCode, 'no answer')
      return { state: answer as JobState, controller: 'origin', keepers: known.keepers }
    },
  })
  const namesAfter = async (delayMs: number): Promise<string[]> => {
    clock.nowMs += delayMs
    clock.wallMs += delayMs
    await sweep.run(fail)
    return INPUTS.filter(({ sha256 }) => existsSync(join(root, JOB, sha256))).map(({ name }) => name)
  }
  return {
    namesAfter,
    discarded,
    sweep,
    writeAgain: () => sweep.whileStoring({ id: JOB, inputs: INPUTS }, () => write(inputs)),
  }
}

test.each<[string, Knowledge, number]>([
  ['its controller', { controlled: 'done' }, 0],
  ['a replica', { logged: 'failed', answer: 'failed' }, 0],
  ['a replica that reaches no controller', { logged: 'cancelled' }, 0],
  ['a replica whose log no longer grows', { logged: 'running', answer: 'done' }, HOUR_MS],
])('an ended job loses only its secrets on %s, even if a late copy arrives', async (_, known, delayMs) => {
  const { namesAfter, writeAgain } = await replica(known)
  for (let count = 0; count < 2; count++) {
    await namesAfter(0)
    expect(await namesAfter(delayMs)).toEqual(['plain'])
    await namesAfter(0)
    await writeAgain()
  }
})

test.each<[string, Knowledge, number]>([
  ['has ended', { answer: 'done' }, 20_000],
  ['has other keepers now', { answer: 'queued', keepers: ['other'] }, HOUR_MS],
  ['is found nowhere for a day', { answer: 'JOB_NOT_FOUND' }, 25 * HOUR_MS],
])('a node without the log deletes all inputs of a job that %s', async (_, known, delayMs) => {
  const { namesAfter, sweep, discarded } = await replica(known)
  await namesAfter(0)
  expect(sweep.isNeeded(JOB)).toBe(true)
  expect([await namesAfter(delayMs), sweep.isNeeded(JOB)]).toEqual([[], false])
  expect(discarded).toEqual(known.keepers ? [JOB] : [])
})

test.each<[string, Knowledge, number]>([
  ['may be about to name this node as a keeper', { answer: 'queued', keepers: ['other'] }, 60_000],
  ['may be known to a machine that is down', { answer: 'JOB_NOT_FOUND', isAnyNodeDown: true }, 99 * HOUR_MS],
  ['is queued again', { controlled: 'queued', logged: 'done' }, 99 * HOUR_MS],
  ['ended only in an append that its leader saw fail', { logged: 'cancelled', answer: 'running' }, 99 * HOUR_MS],
  ['is in a log that no other node answers for', { logged: 'held', answer: 'JOB_NOT_FOUND' }, 99 * HOUR_MS],
  ['is in a log without a leader', { answer: 'GROUP_UNREACHABLE' }, 99 * HOUR_MS],
  ['is still being submitted', { answer: 'JOB_NOT_FOUND' }, HOUR_MS],
])('a job that %s keeps its secrets, until it ends', async (_, known, delayMs) => {
  const { namesAfter } = await replica(known)
  await namesAfter(0)
  expect(await namesAfter(delayMs)).toEqual([SECRETS_INPUT, 'plain'])
  known.controlled = 'done'
  expect(await namesAfter(0)).toEqual(['plain'])
})

test('a node without the log deletes the secrets of a long job within a minute of its end', async () => {
  const known: Knowledge = { answer: 'running' }
  const { namesAfter } = await replica(known)
  for (let count = 0; count < 3; count++) await namesAfter(HOUR_MS)
  known.answer = 'done'
  expect(await namesAfter(60_000)).toEqual([])
})

test.each([false, true])(
  'a worker deletes the secrets and keys of ended units only (restart: %s)',
  async (restarts) => {
    const place = temporaryDirectory()
    const database = await openDatabase(join(place, 'database'))
    onTestFinished(() => database.close())
    const key = new TextEncoder().encode('Qj7#kZ1!xW9$bN4%vH6^mC2&tR8*pL0(')
    const grant = { volume: 'safe', atMs: 1, nonce: new Uint8Array(NONCE_BYTES), signature: new Uint8Array(64), key }
    const order: UnitOrder = { ...orderFor('true', { secrets: INPUTS[0]!, loans: [grant] }), statement: { key } }
    const directory = UnitDirectory.create(place, order)
    mkdirSync(join(directory.path, 'elements'))
    const directories = [directory, UnitDirectory.create(join(directory.path, 'elements'), order)]
    for (const one of directories) {
      for (const name of ['secrets', 'masked-secrets']) writeFileSync(join(one.path, name), 'secret')
      writeMountRecord(one, { root: '', binds: [], hostView: [], grants: [grant] })
    }
    let units = openUnitStore(database)
    await units.append(order.unitId, [{ type: 'confirmed', order, number: 1, atMs: 0 }])
    if (restarts) units = openUnitStore(database)
    const directoryOf = (unitId: string) => (unitId === order.unitId ? directory : fail(unitNotFound(unitId)))
    const sweep = new UnitSecretSweep(units, { directoryOf })
    const copiesCount = async (): Promise<number> => {
      for (let count = 0; count < 2; count++) await sweep.run(fail)
      const files = readdirSync(join(place, 'database')).map((name) => readFileSync(join(place, 'database', name)))
      const copies = directories.flatMap((one) => [
        ...readdirSync(one.path).filter((name) => name.endsWith('secrets')),
        ...one.readOrder()!.order.loans!,
        ...readMountRecord(one)!.grants,
      ])
      return copies.length + files.filter((bytes) => bytes.includes(Buffer.from(key))).length
    }
    expect(await copiesCount()).toBe(9)
    await units.append(order.unitId, [{ type: 'exited', exit: { kind: 'exited', code: 0 }, number: 2, atMs: 0 }])
    expect(await copiesCount()).toBe(0)
    expect((await units.read(order.unitId, 1)).map(({ type }) => type)).toEqual(['confirmed', 'exited'])
    expect(await units.endedWithSecrets()).toEqual([])
  },
)
