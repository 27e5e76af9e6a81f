import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CheckpointFiles } from '../../../../aem/data/store/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { failFlushes } from '../failing-disk.ts'

const JOB = '7m2k4qz0abcdefghjkmnpqrstv'
const content = (text: string) => ({ bytes: text.length, sha256: text.repeat(64).slice(0, 64) })
const write = (text: string) => (path: string) => writeFile(path, text)

test('stores checkpoints separately per job and array element, and removes older ones', async () => {
  const files = new CheckpointFiles(temporaryDirectory())
  for (const jobId of [JOB, `${JOB}_1`, `${JOB}_11`])
    for (const checkpoint of [1, 2, 10]) await files.keep({ jobId, checkpoint, place: 0 }, content('a'), write('a'))
  await files.removeBefore(`${JOB}_1`, 10)
  const isThere = (jobId: string, checkpoint: number): Promise<boolean> =>
    files.find({ jobId, checkpoint, place: 0 }).then(
      () => true,
      () => false,
    )
  expect(await Promise.all([isThere(`${JOB}_1`, 2), isThere(`${JOB}_1`, 10), isThere(`${JOB}_11`, 2)])).toEqual([
    false,
    true,
    true,
  ])
  expect(await files.find({ jobId: JOB, checkpoint: 10, place: 0 })).toMatchObject(content('a'))
  expect(await files.jobs()).toEqual([JOB])
  await files.remove(JOB)
  await expect(files.find({ jobId: JOB, checkpoint: 10, place: 0 })).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})

test('enforces the size limit and leaves no partial files', async () => {
  const root = temporaryDirectory()
  const files = new CheckpointFiles(root, 10)
  const unit = { jobId: JOB, checkpoint: 1, place: 0 }
  await files.keep(unit, content('123456'), write('123456'))
  await expect(files.keep({ ...unit, place: 1 }, content('12345'), write('12345'))).rejects.toMatchObject({
    code: 'DISK_FULL',
  })
  const broken = files.keep({ ...unit, place: 2 }, content('12'), async (path) => {
    await writeFile(path, '1')
    throw new Error('gone')
  })
  await expect(broken).rejects.toMatchObject({ code: 'STORE_FAILED' })
  const directory = join(root, JOB, 'checkpoints')
  await writeFile(join(directory, 'new-0123'), 'left by a crash')
  await files.sweep()
  expect(await readdir(directory)).toHaveLength(1)
})

test('transfers in progress count towards the size limit', async () => {
  const files = new CheckpointFiles(temporaryDirectory(), 10)
  const keep = (place: number, meanwhile?: () => Promise<void>): Promise<void> =>
    files.keep({ jobId: JOB, checkpoint: 1, place }, content('123456'), async (path) => {
      await meanwhile?.()
      await writeFile(path, '123456')
    })
  await keep(0, () => expect(keep(1)).rejects.toMatchObject({ code: 'DISK_FULL' }))
})

test('does not acknowledge a repeated archive whose directory cannot be flushed', async () => {
  const files = new CheckpointFiles(temporaryDirectory())
  const unit = { jobId: JOB, checkpoint: 1, place: 0 }
  const keep = (): Promise<void> => files.keep(unit, content('a'), write('a'))
  const fault = failFlushes((path) => path.endsWith('/checkpoints'))
  for (const _ of [1, 2]) await expect(keep()).rejects.toMatchObject({ code: 'STORE_FAILED' })
  fault.repair()
  await keep()
  expect(await files.find(unit)).toMatchObject(content('a'))
})
