import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { attempt } from '../../../../xfs/service/transfers/attempt.ts'
import type { TransferRecord } from '../../../../xfs/service/transfers/schemas.ts'
import { until } from '../../../support/machine.ts'
import { hasSshd, startSshd } from '../../../support/sshd.ts'
import { serveFile } from '../../../support/web-server.ts'

const PART = /^\.roost-.*\.part$/

/** Cancels a download from a stalled web server, and checks that the destination is unchanged. */
async function cancelled(home: string, target: string): Promise<void> {
  writeFileSync(join(home, 'file'), 'as it was')
  const some = randomBytes(500_000)
  const { url } = await serveFile((_request, response) => {
    response.writeHead(200, { 'content-length': 2 * some.length }).write(some)
  })
  const record: TransferRecord = {
    ...{ id: 'one', member: 'ada', from: { url }, to: { url: target }, isRecursive: false, isPlaced: false },
    ...{ state: 'running', createdMs: 0, bytes: 0, filesCount: 0, beginningsCount: 1 },
  }
  const ending = new AbortController()
  const copying = attempt(record, {
    files: undefined as never,
    place: async (to) => void Object.assign(record, { to, isPlaced: true }),
    progress: { size() {}, bytes: (count) => (record.bytes += count), file() {}, skip() {} },
    signal: ending.signal,
  })
  const failure = expect(copying).rejects.toThrow()
  await until(
    'half of the file has arrived',
    () => record.bytes === some.length && readdirSync(home).some((name) => PART.test(name)),
  )
  ending.abort()
  await failure
  expect(readdirSync(home)).toEqual(['file'])
  expect(readFileSync(join(home, 'file'), 'utf8')).toBe('as it was')
}

function directory(): string {
  const home = mkdtempSync(join(tmpdir(), 'roost-attempt-'))
  onTestFinished(() => rmSync(home, { recursive: true, force: true }))
  return home
}

test('a cancelled transfer leaves no partial file on the local disk', async () => {
  const home = directory()
  await cancelled(home, `file://${home}/file`)
})

test.skipIf(!hasSshd)('a cancelled transfer leaves no partial file on a remote host (needs sshd)', async () => {
  const home = directory()
  const host = await startSshd()
  const path = process.env['PATH']
  process.env['PATH'] = `${host.path}:${path}`
  onTestFinished(() => {
    process.env['PATH'] = path
    host.end()
  })
  await cancelled(home, `${host.url}${home}/file`)
})
