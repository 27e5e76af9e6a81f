// Measures a daemon's peak memory while S3 streams one large object, and while it lists a huge directory.
// Run it with ROOST_BUILT=1. `--only object|listing` runs one part.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { sendS3 } from '../test/support/s3.ts'
import { BATCH_COUNT_MAX } from '../xfs/protocol/index.ts'
import { MIB, noise } from './support/copies.ts'
import { withGrid } from './support/grid.ts'
import { peakResidentMib, residentMib } from './support/process.ts'
import { header, quick, row, timeMs } from './support/report.ts'

const { only } = parseArgs({ options: { quick: { type: 'boolean' }, only: { type: 'string' } } }).values
const sizes = quick ? { objectMib: 4, entriesCount: 1_500 } : { objectMib: 10_240, entriesCount: 1_000_000 }

header('Peak daemon memory during S3 requests, compared with its memory before them', sizes)
await withGrid(1, async ({ daemons: [daemon], fetchOf }) => {
  const { pid } = daemon!.process
  const send = async (method: string, path: string, body: object): Promise<any> => {
    const init = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return (await fetchOf(daemon!)(`/xfs${path}`, init)).json()
  }
  const measure = async (name: string, work: () => Promise<void>): Promise<void> => {
    // This resets the peak; see proc_pid_clear_refs(5).
    writeFileSync(`/proc/${pid}/clear_refs`, '5')
    const beforeMib = residentMib(pid)
    const tookMs = await timeMs(work)
    row(`${name} (${Math.round(tookMs / 1_000)} s)`, [peakResidentMib(pid)], 'MiB', beforeMib)
  }
  const key = { ...(await send('PUT', '/s3', { port: 0 })), ...(await send('POST', '/s3/keys', { name: 'bench' })) }
  const put = async (path: string, body: Readable | string = ''): Promise<void> =>
    assert.equal(await text(await sendS3(key, { method: 'PUT', path, body })), '')
  await put('/lab')

  if (only !== 'listing') {
    await measure('put the object', () => put('/lab/large', Readable.from(noise(sizes.objectMib))))
    await measure('get the object', async () => {
      let sizeBytes = 0
      for await (const { length } of await sendS3(key, { path: '/lab/large' })) sizeBytes += length
      assert.equal(sizeBytes, sizes.objectMib * MIB)
    })
  }
  if (only === 'object') return
  // Hard links are the quickest way to make many entries.
  await put('/lab/many/first', 'text')
  for (let made = 0; made < sizes.entriesCount; made += BATCH_COUNT_MAX) {
    const changes = Array.from({ length: BATCH_COUNT_MAX }, (_, at) => ({
      type: 'link',
      from: '/many/first',
      to: `/many/${made + at}`,
    }))
    await send('POST', '/volumes/lab/batches', { changes })
  }
  await measure('list the directory', async () => {
    let listedCount = 0
    for (let marker: string | undefined = ''; marker !== undefined;) {
      const page: string = await text(await sendS3(key, { path: '/lab', query: { prefix: 'many/', marker } }))
      listedCount += page.split('<Key>').length - 1
      marker = /<NextMarker>([^<]*)/.exec(page)?.[1]
    }
    assert.equal(listedCount, sizes.entriesCount + 1)
  })
})
