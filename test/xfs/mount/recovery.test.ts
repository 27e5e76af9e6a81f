import { constants, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { RoostError, type ErrorCode } from '../../../overlay/index.ts'
import { LOCK_MS } from '../../../xfs/protocol/index.ts'
import { SLOW } from '../../support/long-test.ts'
import { MIB, OTHER } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume } from './memory-mount.ts'

const place = { path: 'a' }

/** Opens another member's file through a daemon that refuses every request while `daemon.code` is set. */
async function openShared(timeoutMs = 30_000) {
  const volume = Object.assign(new MemoryVolume(), { timeoutMs })
  const daemon: { code?: ErrorCode | undefined; refusedCount: number } = { refusedCount: 0 }
  volume.put('a', 'old')
  volume.fixture.execute({ type: 'set', place, mode: 0o666 })
  const mount = await volume.mount(OTHER, async (deliver) => {
    if (!daemon.code) return deliver()
    daemon.refusedCount++
    throw new RoostError(daemon.code, 'refused')
  })
  return { volume, daemon, mount, file: await mount.open('a') }
}

test('a save waits for a catalog that has no quorum', async () => {
  const { volume, daemon, file } = await openShared()
  await file.write(3, '+', constants.O_APPEND)
  daemon.code = 'GROUP_UNREACHABLE'
  const closing = file.close()
  await expect.poll(() => daemon.refusedCount).toBeGreaterThan(1)
  daemon.code = undefined
  await closing
  expect([volume.texts(), volume.recovered()]).toEqual([{ a: 'old+' }, []])
})

test.each<[string, (volume: MemoryVolume) => unknown]>([
  ['its mode changes', ({ fixture }) => fixture.execute({ type: 'set', place, mode: 0o600 })],
  ['it is removed', ({ fixture }) => fixture.execute({ type: 'remove', place, isDirectory: false })],
  ['it is replaced', (volume) => volume.put('a', 'newer')],
  ['its lock expires', ({ fixture }) => fixture.advance(LOCK_MS)],
  ['the quota shrinks', ({ fixture }) => fixture.execute({ type: 'set-policy', quotaBytes: 3 })],
  ['the stores fill up', (volume) => (volume.uploadError = new RoostError('ENOSPC', 'full'))],
])('writes to a file are kept, and further ones fail, if %s', async (_name, disturb) => {
  const { volume, mount, file } = await openShared()
  await file.call('setlk', { owner: 1n, from: 0, until: 9, kind: 'exclusive' })
  await file.write(1, 'X')
  await file.write(4, 'YZ')
  disturb(volume)
  expect(await mount.fileSystem.sync()).toMatchObject({ lostCount: 1 })
  await expect(file.write(0, 'more')).rejects.toThrow()
  const ranges = [
    { from: 1, until: 2 },
    { from: 4, until: 6 },
  ]
  expect(volume.recovered()).toMatchObject([{ volume: 'home', path: '/a', text: '\0X\0\0YZ', ranges }])
  expect(statSync(volume.recovered()[0]!.file).mode & 0o777).toBe(0o600)
})

test('a revoked member keeps even the appends that had left memory for the stores', async () => {
  const { volume, daemon, file } = await openShared()
  // Writers wait for uploads once 16 are running.
  const parts = Array.from({ length: 20 }, (_, at) => Buffer.alloc(MIB, `part ${at};`))
  for (const part of parts) await file.write(0, part, constants.O_APPEND)
  daemon.code = 'CREDENTIAL_REVOKED'
  await expect(file.close()).rejects.toThrow('refused')
  const { text, ...description } = volume.recovered()[0]!
  expect(description).toMatchObject({ isAppend: true, ranges: [{ from: 0, until: 20 * MIB }], missing: [] })
  expect(text === parts.join('')).toBe(true)
})

test('a recovered file lists the chunks that neither the local disk nor the stores give back', async () => {
  const { volume, daemon, file } = await openShared()
  const obstacle = join(volume.stateDir, 'recovered')
  writeFileSync(obstacle, '')
  // Writers wait for uploads once 16 are running.
  const parts = Array.from({ length: 20 }, (_, at) => Buffer.alloc(MIB, `part ${at};`))
  for (const [at, part] of parts.entries()) await file.write(at * MIB, part)
  await file.write(20 * MIB, 'tail')
  rmSync(obstacle)
  daemon.code = 'CREDENTIAL_REVOKED'
  await expect(file.close()).rejects.toThrow('refused')
  const { text, missing = [] } = volume.recovered()[0]!
  expect(missing).not.toEqual([])
  const expected = Buffer.concat([...parts, Buffer.from('tail')])
  for (const { from, until } of missing) expected.fill(0, from, until)
  expect(text === expected.toString()).toBe(true)
  expect(volume.texts()).toEqual({ a: 'old' })
})

test('after a refusal, a new descriptor gets the error from write, and pages of a mapping are kept', async () => {
  const { volume, mount, file } = await openShared()
  volume.uploadError = new RoostError('DENIED', 'refused')
  await file.write(0, 'first')
  await expect(file.close()).rejects.toThrow('refused')
  const again = await mount.open('a')
  await expect(again.write(0, 'second')).rejects.toThrow('refused')
  const page = { offset: 0, flags: 0, bytes: new TextEncoder().encode('map'), isFromMapping: true }
  await expect(again.call('write', page)).rejects.toThrow('refused')
  expect(
    volume
      .recovered()
      .map(({ text }) => text)
      .sort(),
  ).toEqual(['first', 'map'])
})

test('a mapped page is kept, and not saved, if another client has changed the same byte', async () => {
  const { volume, file } = await openShared()
  const other = await (await volume.mount()).open('a')
  await file.read()
  await other.write(0, 'X').then(other.close)
  await file.call('write', { offset: 0, flags: 0, bytes: new TextEncoder().encode('Yld'), isFromMapping: true })
  await expect(file.call('fsync')).rejects.toThrow('another client changed byte 0')
  expect([volume.texts(), volume.recovered()]).toMatchObject([{ a: 'Xld' }, [{ text: 'Yld' }]])
})

test('refused writes stay in memory, and no others are accepted, until the local disk takes them', async () => {
  const { volume, daemon, mount, file } = await openShared()
  const obstacle = join(volume.stateDir, 'recovered')
  writeFileSync(obstacle, '')
  await file.write(0, 'kept')
  daemon.code = 'DENIED'
  expect((await mount.fileSystem.sync()).unsaved).toContain('only in memory')
  daemon.code = undefined
  await expect((await mount.open('a')).write(0, 'more')).rejects.toMatchObject({ code: 'EIO' })
  rmSync(obstacle)
  expect((await mount.fileSystem.sync()).unsaved).toBeUndefined()
  expect(volume.recovered()).toMatchObject([{ text: 'kept' }])
})

test.for([true, false])(
  'a mount that stops in an outage keeps a copy, unless the grid returns: %s',
  SLOW,
  async (returns) => {
    const { volume, daemon, mount, file } = await openShared(returns ? 30_000 : 100)
    await file.write(0, 'new')
    daemon.code = 'DAEMON_UNREACHABLE'
    const stopping = mount.fileSystem.stop()
    await expect.poll(() => volume.recovered(), { timeout: 20_000 }).toMatchObject([{ text: 'new' }])
    if (returns) daemon.code = undefined
    expect([(await stopping).lostCount, volume.recovered().length]).toEqual(returns ? [0, 0] : [1, 1])
    daemon.code = undefined
  },
)
