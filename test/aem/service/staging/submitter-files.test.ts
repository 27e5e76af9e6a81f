import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { jobIdOf, unitIdOf } from '../../../../aem/protocol/index.ts'
import { decodeStatement, encodeStatement } from '../../../../aem/service/http/index.ts'
import { SubmitterFiles, type FileRequest } from '../../../../aem/service/staging/submitter-files.ts'
import { writeLocalFile } from '../../../../xfs/service/transfers/file-server.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const ORIGIN = 'o'.repeat(40)

/** Returns a submit node of the user `ada` that knows one job, and the request of the worker that runs it. */
function submitNode({ owner = 'ada', controller = ORIGIN, state = 'running' } = {}) {
  const root = temporaryDirectory()
  writeFileSync(`${root}/in`, 'input')
  const stage = { from: { in: `file://${root}/in` }, out: ['*'], to: `file://${root}/out` }
  const body = { controller, description: { run: 'true', stage }, inputs: [] }
  const bytes = new Uint8Array(16)
  const statement = encodeStatement({
    statement: { action: 'job.submit', body, atMs: 0, nonce: bytes },
    signer: ORIGIN,
    certificate: bytes,
    signature: bytes,
  })
  const crypto = { hash: (value: unknown) => createHash('sha256').update(JSON.stringify(value)).digest() }
  const unitId = unitIdOf(jobIdOf(decodeStatement(statement), crypto), 1, 0)
  const node = new SubmitterFiles({
    host: { self: ORIGIN, trust: { user: 'ada' }, runtime: { crypto } },
    files: { writeLocal: writeLocalFile },
    remoteJobs: { look: async () => ({ state, units: [{ unitId, node: 'worker' }] }) },
    check: () => ({ owner, body }),
  } as never)
  const request = (path: string, peer = 'worker'): FileRequest => ({
    unitId,
    url: `file://${root}/${path}`,
    statement,
    caller: { via: 'peer', peer },
  })
  return { root, node, request }
}

const file = (sizeBytes: number) => ({
  bytes: Readable.from([Buffer.from('result')]),
  sizeBytes,
  mode: 0o644,
  signal: new AbortController().signal,
})

test('serves only the files that the job names, and only to its worker', async () => {
  const { node, request } = submitNode()
  expect(await (await node.read(request('in'), {})).text()).toBe('input')
  await expect(node.read(request('other'), {})).rejects.toThrow('does not name')
  await expect(node.read(request('in', 'bystander'), {})).rejects.toThrow('is not running')
  for (const path of ['in', 'outer', 'out/../in', 'out/%2e%2e/in', 'out/.bashrc', 'out/src/.git/config'])
    await expect(node.permit(request(path))).rejects.toThrow('does not name')
})

test.each([{ owner: 'bob' }, { controller: 'e'.repeat(40) }, { state: 'done' }])(
  'refuses a job with %j',
  async (job) => {
    const { node, request } = submitNode(job)
    await expect(node.read(request('in'), {})).rejects.toMatchObject({ code: 'DENIED' })
    await expect(node.permit(request('out/a'))).rejects.toMatchObject({ code: 'DENIED' })
  },
)

test('stores one complete file for each permit', async () => {
  const { root, node, request } = submitNode()
  const permit = await node.permit(request('out/a'))
  await node.write(permit, file(6))
  await expect(node.write(permit, file(6))).rejects.toThrow('has been used')
  await expect(node.write(await node.permit(request('out/b')), file(9))).rejects.toThrow('6 bytes instead of 9')
  expect([readdirSync(`${root}/out`), readFileSync(`${root}/out/a`, 'utf8')]).toEqual([['a'], 'result'])
})
