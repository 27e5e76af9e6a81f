import { join } from 'node:path'
import { expect, test } from 'vitest'
import { LocalJobStore, type JobEvent } from '../../../aem/protocol/index.ts'
import { openReplicationMarker, openDatabase, openJobLogs } from '../../../aem/store/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

const event = (number: number): JobEvent => ({ type: 'queued', reason: 'waiting', number, atMs: 1 })

test('after migration to a replicated log, the local store finishes pending writes and stays read-only', async () => {
  const path = join(temporaryDirectory(), 'database')
  const database = await openDatabase(path)
  const jobs = new LocalJobStore(openJobLogs(database), await openReplicationMarker(database))
  expect(jobs.isClosed).toBe(false)
  let isWritten = false
  const writing = jobs.append('job', [event(1)]).then(() => (isWritten = true))
  await jobs.close()
  expect(isWritten).toBe(true)
  await writing
  await expect(jobs.append('job', [event(2)])).rejects.toMatchObject({ code: 'CONTROLLER_SUPERSEDED' })
  await expect(jobs.remove('job')).rejects.toMatchObject({ code: 'CONTROLLER_SUPERSEDED' })
  await database.close()

  const again = await openDatabase(path)
  const later = new LocalJobStore(openJobLogs(again), await openReplicationMarker(again))
  expect(later.isClosed).toBe(true)
  expect(await later.read('job', 1)).toEqual([event(1)])
  await again.close()
})
