import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SharedStream } from '../../../aem/commands/results/shared-stream.ts'

/** Prints each unit's chunks at the same time. */
async function print(units: readonly (readonly string[])[], hasProgressBars = false): Promise<string> {
  let text = ''
  const stream = new SharedStream((bytes) => (text += Buffer.from(bytes).toString()), { hasProgressBars })
  await Promise.all(
    units.map(async (chunks) => {
      for (const chunk of chunks) await stream.write(chunks, Buffer.from(chunk))
      await stream.end(chunks)
    }),
  )
  return text
}

const linesOf = (text: string): string[] => text.match(/[^\n]+|(?<=^|\n)(?=\n)/g) ?? []

test('keeps lines whole wherever their chunks end', async () => {
  const chunks = fc.array(fc.string({ unit: fc.constantFrom('a', 'b', '\r', '\n') }))
  await fc.assert(
    fc.asyncProperty(fc.array(chunks), async (units) => {
      const expected = units.flatMap((one) => linesOf(one.join('')))
      expect(linesOf(await print(units)).toSorted()).toEqual(expected.toSorted())
    }),
  )
})

test('prints a very long line as it arrives, while other units wait', async () => {
  const [long, short, printed] = [{}, {}, [] as number[]]
  const stream = new SharedStream((bytes) => printed.push(bytes.length), { hasProgressBars: false })
  await stream.write(long, Buffer.alloc(2e6, 'x'))
  const waiting = stream.write(short, Buffer.from('short\n'))
  expect(printed).toEqual([2e6])
  await stream.write(long, Buffer.from('x\n'))
  await waiting
  expect(printed).toEqual([2e6, 2, 6])
})

test('prints binary data in one piece, and adds nothing to it', async () => {
  expect(
    await print([
      ['\0a\n', 'b\n', 'c'],
      ['\0d\n', 'e'],
    ]),
  ).toBe('\0a\nb\nc\0d\ne')
})

test('prints progress bars before their line ends', async () => {
  expect(
    await print(
      [
        ['1%\r2', '%\r', '\n'],
        ['x', 'y\n'],
      ],
      true,
    ),
  ).toBe('1%\rxy\n2%\r\n')
})
