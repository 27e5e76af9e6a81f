import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { sha256Of } from '../../../../aem/data/folders/index.ts'
import { InputFiles } from '../../../../aem/data/store/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { failFlushes } from '../failing-disk.ts'

const JOB = 'a'.repeat(26)

test('a failed write leaves nothing of a new job, and keeps an earlier copy', async () => {
  const root = temporaryDirectory()
  const files = new InputFiles(root)
  const inputs = ['one', 'two'].map((name) => ({ name, bytes: name.length, sha256: sha256Of(name) }))
  const write = () => files.write(JOB, inputs, new Map(inputs.map(({ name }) => [name, Buffer.from(name)])))
  const failToWrite = async (): Promise<void> => {
    let filesCount = 0
    const fault = failFlushes((path) => path.endsWith('.tmp') && ++filesCount === 2)
    await expect(write()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    fault.repair()
  }
  await failToWrite()
  expect(readdirSync(root)).toEqual([])
  await write()
  await failToWrite()
  for (const input of inputs) expect(await new Response(await files.read(JOB, input)).text()).toBe(input.name)
})
