import { describe, expect, onTestFinished, test, vi } from 'vitest'
import fc from 'fast-check'
import { Writable } from 'node:stream'
import { createOutput } from '../../../node/cli/output.ts'
import { fromCommander, reportFailure } from '../../../node/cli/failure.ts'
import {
  durationText,
  futureMs,
  parseCount,
  printable,
  sizeText,
  unitDurationFlagMs,
} from '../../../lib/terminal/index.ts'
import { scanGlobals } from '../../../node/cli/globals.ts'
import { shortIds } from '../../../node/cli/short-id.ts'
import { formatTable } from '../../../node/cli/table.ts'
import { parseExpression, RoostError, type Attributes, unknownNames } from '../../../overlay/index.ts'

/** Creates a stream that captures its output. */
function memory(): { readonly stream: Writable; text(): string } {
  const chunks: string[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      chunks.push(String(chunk))
      done()
    },
  })
  return { stream, text: () => chunks.join('') }
}

describe('tables', () => {
  test('have upper-case headers, fitted columns and right-aligned numbers', () => {
    const table = formatTable(
      [
        { name: 'a', cores: 2 },
        { name: 'longer', cores: 128 },
      ],
      ['name', 'cores'],
    )
    expect(table.split('\n')).toEqual(['NAME    CORES', 'a           2', 'longer    128'])
  })

  test('align wide characters', () => {
    const lines = formatTable(
      [
        { name: '計算機', state: 'alive' },
        { name: 'plain', state: 'dead' },
      ],
      ['name', 'state'],
    )
    expect(lines.split('\n')).toEqual(['NAME    STATE', '計算機  alive', 'plain   dead'])
  })

  test('handle more rows than the limit on function arguments', () => {
    const rows = Array.from({ length: 200_000 }, (_, size) => ({ size }))
    const lines = formatTable(rows, ['size']).split('\n')
    expect([lines[1], lines.at(-1)]).toEqual(['     0', '199999'])
  })

  test('show a dash for an empty cell, and collapse newlines', () => {
    expect(formatTable([{ a: '', b: 'x\ny' }], ['a', 'b', 'c']).split('\n')[1]).toBe('-  x y  -')
  })

  test('neutralise escape sequences in remote names', () => {
    expect(formatTable([{ name: '\u001b[2Jowned' }], ['name'])).not.toContain('\u001b')
    expect(printable('a\u001b]0;title\u0007b\tc\n')).toBe('a\ufffd]0;title\ufffdb\tc\n')
  })
})

describe('output', () => {
  test('is plain text by default', () => {
    const [out, err] = [memory(), memory()]
    const output = createOutput({ stdout: out.stream, stderr: err.stream }, { json: false })
    output.document({ a: 1 })
    output.line('a line')
    output.progress('going on')
    expect(out.text()).toBe('a line\n')
    expect(err.text()).toBe('going on\n')
  })

  test('is a single document with --json', () => {
    const [out, err] = [memory(), memory()]
    const output = createOutput({ stdout: out.stream, stderr: err.stream }, { json: true })
    output.line('a line')
    output.table([{ a: 1 }], ['a'])
    output.progress('going on')
    output.document({ a: 1 })
    expect(JSON.parse(out.text())).toEqual({ a: 1 })
    expect(err.text()).toBe('')
  })
})

describe('a failure', () => {
  function printed(thrown: unknown, options: { json?: boolean; verbose?: boolean } = {}): [number, string] {
    const { stream, text } = memory()
    return [reportFailure(thrown, stream, { json: false, verbose: false, ...options }), text()]
  }

  test('prints a message line and a hint line', () => {
    const error = new RoostError('DENIED', 'no entry', { hint: 'ask' })
    expect(printed(error)).toEqual([4, 'roost: no entry (DENIED)\nask\n'])
  })

  test.each([
    ['CONFLICT', 'it ends at 2026-11-22 23:30:05 UTC', 'it ends at 2026-11-23 00:30:05 +01:00'],
    ['QUOTA_EXCEEDED', 'until 2026-07-01 00:00 UTC: 3 used', 'until 2026-07-01 02:00:00 +02:00: 3 used'],
    ['TICKET_EXPIRED', 'expired at 2026-11-22T08:00:00.000Z', 'expired at 2026-11-22 09:00:00 +01:00'],
    ['CONFLICT', 'home:/2026-11-22 08:00 UTC exists', 'home:/2026-11-22 08:00 UTC exists'],
    ['USAGE', 'got 2026-11-22 08:00 UTC', 'got 2026-11-22 08:00 UTC'],
  ] as const)('in Paris, prints %s "%s" as "%s", except in JSON', (code, message, shown) => {
    vi.stubEnv('TZ', 'Europe/Paris')
    onTestFinished(() => void vi.unstubAllEnvs())
    const error = new RoostError(code, message)
    expect(printed(error)[1]).toContain(shown)
    expect(printed(error, { json: true })[1]).toContain(message)
  })

  test('notes an uncertain outcome', () => {
    const [, text] = printed(new RoostError('CALL_TIMEOUT', 'no answer', { certain: false }))
    expect(text).toContain('(CALL_TIMEOUT; the operation may still have taken effect)')
  })

  test('marks the column of an expression error', () => {
    const error = new RoostError('EXPRESSION_MALFORMED', 'bad', { line: 2, column: 3, data: { source: 'a\nb ?c' } })
    expect(printed(error)[1].split('\n').slice(1, 3)).toEqual(['  b ?c', '    ^'])
  })

  test('omits the caret on an empty line', () => {
    const error = new RoostError('JOB_MALFORMED', 'cut', { line: 2, column: 1, data: { source: 'run: [\n' } })
    expect(printed(error)[1].split('\n')).toHaveLength(3)
  })

  test('shows only the relevant part of a long line', () => {
    const source = `${'x'.repeat(500)}?`
    const error = new RoostError('EXPRESSION_MALFORMED', 'bad', { line: 1, column: 501, data: { source } })
    const [, shown, mark] = printed(error)[1].split('\n')
    expect(shown!.length).toBeLessThan(130)
    expect(shown![mark!.indexOf('^')]).toBe('?')
  })

  test('prints a JSON record with --json', () => {
    const [status, text] = printed(new RoostError('DENIED', 'no entry'), { json: true })
    expect(status).toBe(4)
    expect(JSON.parse(text)).toMatchObject({ code: 'DENIED', message: 'no entry', certain: true })
  })

  test('shows the stack and causes only with --verbose', () => {
    const error = new RoostError('INTERNAL', 'outer', { cause: new Error('inner') })
    expect(printed(error)[1]).not.toContain('    at ')
    expect(printed(error, { verbose: true })[1]).toMatch(/ {4}at [^]*caused by Error: inner/)
  })

  test('exits with 130 after Ctrl-C', () => {
    expect(printed(new DOMException('The operation was aborted', 'AbortError'))[0]).toBe(130)
  })

  test('from Commander becomes a USAGE error', () => {
    const error = fromCommander(
      { code: 'commander.unknownCommand', message: "error: unknown command 'fnd'\n(Did you mean find?)", exitCode: 1 },
      '',
    )
    expect(error).toMatchObject({ code: 'USAGE', message: "unknown command 'fnd'", hint: 'did you mean find?' })
  })
})

describe('global flags', () => {
  test('are accepted in any position', () => {
    expect(scanGlobals(['nodes', '--json', '--data=/x'])).toEqual({
      rest: ['nodes'],
      globals: { json: true, verbose: false, data: '/x' },
      word: 'nodes',
      words: ['nodes'],
    })
    expect(scanGlobals(['--data', '/x', 'find', 'Cores > 1']).word).toBe('find')
  })

  test('are ignored after --', () => {
    expect(scanGlobals(['run', '--', 'tool', '--json']).globals.json).toBe(false)
  })

  test('help selects the command that follows it', () => {
    expect(scanGlobals(['help', 'submit']).word).toBe('submit')
    expect(scanGlobals(['help']).word).toBe('help')
    expect(scanGlobals([]).word).toBeUndefined()
  })

  test('are rejected if their value is missing', () => {
    expect(() => scanGlobals(['nodes', '--data'])).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })
})

describe('quantities', () => {
  test.each([
    ['500ms', 500],
    ['5s', 5_000],
    ['1.5h', 5_400_000],
    ['1h30m', 5_400_000],
    ['90min', 5_400_000],
    ['7d', 604_800_000],
    ['2w', 1_209_600_000],
  ])('%s is %d ms', (text, ms) => {
    expect(unitDurationFlagMs('--ttl', text)).toBe(ms)
  })

  test.each(['', '5', 's', '-5s', '5 parsecs', '0s', '1e9d'])('rejects %j as a duration', (text) => {
    expect(() => unitDurationFlagMs('--ttl', text)).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })

  test('a time is a date or a duration from now', () => {
    expect(futureMs('--at', '2026-11-22T08:00:00Z')).toBe(Date.UTC(2026, 10, 22, 8))
    expect(futureMs('--at', '2026-11-22T08:00')).toBe(new Date(2026, 10, 22, 8).getTime())
    const aheadMs = futureMs('--at', '2h') - Date.now()
    expect(aheadMs).toBeGreaterThan(7_100_000)
    expect(aheadMs).toBeLessThanOrEqual(7_200_000)
  })

  test.each(['', '22', '1200', '2026-02-30', '2026-13-01', '2 parsecs', '-2h'])('rejects %j as a time', (text) => {
    expect(() => futureMs('--at', text)).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })

  test.each(['', '-1', '0', '11', '1.5', '0x3', ' 3'])('rejects %j as a count from 1 to 10', (text) => {
    expect(() => parseCount(text, '-n', { min: 1, max: 10 })).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })

  test('are shown in two units at most', () => {
    expect([0, 59_000, 3_600_000, 93_784_000].map((ms) => durationText(ms))).toEqual(['0 s', '59 s', '1 h', '1 d 2 h'])
    expect([512, 1536, 25_276_514_304].map(sizeText)).toEqual(['512 B', '1.5 KiB', '23.5 GiB'])
  })
})

test('short ids are unique prefixes', () => {
  const id = fc.stringMatching(/^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/)
  fc.assert(
    fc.property(fc.uniqueArray(id, { maxLength: 20 }), (ids) => {
      const short = shortIds(ids)
      for (const one of ids) {
        const prefix = short.get(one)!
        expect(ids.filter((other) => other.startsWith(prefix))).toEqual([one])
      }
    }),
  )
})

describe('unknown attribute names', () => {
  const machines: Attributes[] = [
    { Cores: 4, 'gpu.driver': 550 },
    { Site: 'lyon', Dynamic: ['Temperature'] },
  ]
  test.each([
    ['Coers >= 1', [{ name: 'coers', written: 'Coers', guess: 'Cores' }]],
    ['Cores >= 1 && FreeCores > 0 && Gpus > 1', []],
    ['gpu.driver > 500 || TARGET.GlueHostArchitectureSMPSize > 2', []],
    ['zyzzyva == 1', [{ name: 'zyzzyva', written: 'zyzzyva' }]],
    ['gpu.drivr > 500', [{ name: 'gpu.drivr', written: 'gpu.drivr', guess: 'gpu.driver' }]],
    ['temperature < 80 && [a = 1].a == 1', []],
  ])('%s', (text, expected) => {
    expect(unknownNames(parseExpression(text), machines)).toEqual(expected)
  })
})
