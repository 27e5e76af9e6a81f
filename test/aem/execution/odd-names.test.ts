import { createHash } from 'node:crypto'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { listOutputs, openOutput } from '../../../aem/execution/index.ts'
import { fetchInputs, Staging } from '../../../aem/execution/staging/inputs.ts'
import { orderFor, temporaryDirectory } from './fixture.ts'
import { writeTree } from './layout.ts'
import { oddName } from './odd-names.ts'

test('any valid path is staged in, listed and read back, by pattern and by its own name', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(oddName, { minLength: 1, maxLength: 2 }), async (parts) => {
      const [name, sandbox] = [parts.join('/'), temporaryDirectory()]
      const bytes = Buffer.byteLength(name)
      const order = orderFor('true', {
        inputs: [{ name, bytes, sha256: createHash('sha256').update(name).digest('hex') }],
      })
      await fetchInputs(
        order,
        new Staging(sandbox),
        async () => new Blob([name]).stream(),
        new AbortController().signal,
      )
      for (const pattern of ['**', name]) {
        expect(await listOutputs(sandbox, [pattern])).toEqual({ files: [{ name, bytes }], isWhole: true })
        const handle = await openOutput(sandbox, [pattern], name)
        expect(await handle.readFile('utf8').finally(() => handle.close())).toBe(name)
      }
    }),
    { seed: 1, numRuns: 150 },
  )
})

test('every matching entry that cannot be fetched is reported', async () => {
  const sandbox = writeTree(temporaryDirectory(), {
    'out/good': '',
    'results/a': '',
    [`out/${'d/'.repeat(70)}a`]: '',
    [`out/${`${'x'.repeat(250)}/`.repeat(5)}a`]: '',
  })
  writeFileSync(Buffer.from(`${sandbox}/out/caf\xe9`, 'latin1'), '')
  mkdirSync(Buffer.from(`${sandbox}/out/\xff`, 'latin1'))
  symlinkSync('nowhere', join(sandbox, 'out/link'))
  const { files, skipped = [] } = await listOutputs(sandbox, ['out/**', 'results'])
  expect(files.map(({ name }) => name)).toEqual(['out/good', 'results/a'])
  expect(skipped.map(({ reason, isError }) => `${isError ? 'error' : 'note'}: ${reason}`).toSorted()).toEqual([
    'error: the name is not valid UTF-8',
    'error: the name is not valid UTF-8',
    'error: the path exceeds 1024 characters',
    'error: the path is more than 64 levels deep',
    'note: the link does not point to a file in the sandbox',
  ])
})
