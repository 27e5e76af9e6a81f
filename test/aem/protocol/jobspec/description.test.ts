import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { asRoostError, parseBytes, parseDurationMs } from '../../../../overlay/index.ts'
import { readDescription } from '../../../../aem/protocol/index.ts'

function fault(value: unknown): { code: string; path: unknown; hint: string; line?: number; column?: number } {
  try {
    readDescription(value)
  } catch (thrown) {
    const { code, data, hint, line, column } = asRoostError(thrown)
    return { code, path: data?.['path'], hint, ...(line && { line }), ...(column && { column }) }
  }
  throw new Error('expected the description to be rejected')
}

describe('a description', () => {
  test('requires only `run`', () => {
    expect(readDescription({ run: '/usr/bin/wc -l "$0"' })).toEqual({
      name: 'wc',
      run: '/usr/bin/wc -l "$0"',
      where: 'true',
      nodes: 1,
      cores: 1,
      env: {},
      labels: {},
      limits: {},
      stage: { in: [], out: [] },
      retries: { nodeLoss: 3, exit: 0 },
      onNodeLoss: 'rerun',
    })
  })

  test('is parsed and normalised with many fields set', () => {
    const written = {
      name: 'render',
      run: ['blender', '-b', 'scene.blend'],
      where: 'Cores >= 8 && Memory >= 16GiB',
      rank: 'CpuSpeed',
      nodes: 4,
      cores: 2,
      memory: '2GiB',
      env: { THREADS: 2, QUIET: true, NAME: 'x' },
      labels: { team: 'film', take: 7 },
      limits: { time: '1h30m', memory: '8GiB', processes: 64, disk: '1GiB' },
      isolate: { network: true },
      stage: {
        in: ['./data//scene.blend'],
        from: {
          './a//b.bin': 'https://example.org/b.bin?part=1#x',
          c: { url: 'HTTP://[::1]:8080', sha256: 'AB'.repeat(32) },
          d: 'job:7m2k_3.2/out/a file',
          e: 'home:/data/a file',
        },
        out: ['*.png'],
        to: 'home:/frames/{job}/{unit}',
      },
      workdir: 'data',
      retry: { 'node-loss': 0, exit: 2 },
      'on-node-loss': 'wait',
      'queue-timeout': '10m',
      checkpoint: { every: '10m', signal: 'SIGUSR1' },
    }
    expect(readDescription(written)).toEqual({
      name: 'render',
      run: ['blender', '-b', 'scene.blend'],
      where: 'Cores >= 8 && Memory >= 16GiB',
      rank: 'CpuSpeed',
      nodes: 4,
      cores: 2,
      memoryBytes: 2 * 2 ** 30,
      env: { THREADS: '2', QUIET: 'true', NAME: 'x' },
      labels: { team: 'film', take: '7' },
      limits: { timeMs: 5_400_000, memoryBytes: 8 * 2 ** 30, processesCount: 64, diskBytes: 2 ** 30 },
      isolate: { network: true },
      stage: {
        in: ['data/scene.blend'],
        from: [
          { name: 'a/b.bin', url: 'https://example.org/b.bin?part=1#x' },
          { name: 'c', url: 'HTTP://[::1]:8080', sha256: 'ab'.repeat(32) },
          { name: 'd', url: 'job:7m2k_3.2/out/a file' },
          { name: 'e', url: 'home:/data/a file' },
        ],
        out: ['*.png'],
        to: 'home:/frames/{job}/{unit}',
      },
      workdir: 'data',
      retries: { nodeLoss: 0, exit: 2 },
      onNodeLoss: 'wait',
      queueTimeoutMs: 600_000,
      checkpoint: { everyMs: 600_000, signal: 'USR1', withinMs: 10_000 },
    })
  })

  test.each([
    [42, []],
    [null, []],
    [[], []],
    [{}, []],
    [{ run: '' }, ['run']],
    [{ run: [] }, ['run']],
    [{ run: ['a', 3] }, ['run', 1]],
    [{ run: 'a\0b' }, ['run']],
    [{ run: 'x'.repeat(70_000) }, ['run']],
    [{ run: 'a', name: 'two\nlines' }, ['name']],
    [{ run: 'a', nodes: 0 }, ['nodes']],
    [{ run: 'a', nodes: '4' }, ['nodes']],
    [{ run: 'a', nodes: 1e9 }, ['nodes']],
    [{ run: 'a', cores: 1.5 }, ['cores']],
    [{ run: 'a', memory: '8 parsecs' }, ['memory']],
    [{ run: 'a', limits: [] }, ['limits']],
    [{ run: 'a', limits: { time: 'soon' } }, ['limits', 'time']],
    [{ run: 'a', limits: { time: 0 } }, ['limits', 'time']],
    [{ run: 'a', limits: { disk: 0 } }, ['limits', 'disk']],
    [{ run: 'a', limits: { processes: 0 } }, ['limits', 'processes']],
    [{ run: 'a', isolate: 'yes' }, ['isolate']],
    [{ run: 'a', isolate: { network: 'no' } }, ['isolate', 'network']],
    [{ run: 'a', isolate: { netwrok: true } }, ['isolate', 'netwrok']],
    [{ run: 'a', container: 7 }, ['container']],
    [{ run: 'a', container: '/srv/images/debian' }, ['container']],
    [{ run: 'a', container: 'a.tar/..', stage: { in: ['a.tar'] } }, ['container']],
    [{ run: 'a', env: { 'A B': '' } }, ['env', 'A B']],
    [{ run: 'a', env: { ROOST_INDEX: '1' } }, ['env', 'ROOST_INDEX']],
    [{ run: 'a', env: { A: {} } }, ['env', 'A']],
    [{ run: 'a', labels: ['x'] }, ['labels']],
    [{ run: 'a', labels: { 'A B': '' } }, ['labels', 'A B']],
    [{ run: 'a', labels: { a: 'two\nlines' } }, ['labels', 'a']],
    [{ run: 'a', labels: { a: 'x'.repeat(257) } }, ['labels', 'a']],
    [{ run: 'a', labels: Object.fromEntries(Array.from({ length: 33 }, (_, n) => [`l${n}`, ''])) }, ['labels']],
    [{ run: 'a', stage: { in: ['/etc/passwd'] } }, ['stage', 'in', 0]],
    [{ run: 'a', stage: { in: ['a', '../b'] } }, ['stage', 'in', 1]],
    [{ run: 'a', stage: { in: ['a', './a'] } }, ['stage', 'in', 1]],
    [{ run: 'a', stage: { from: ['http://a/b'] } }, ['stage', 'from']],
    [{ run: 'a', stage: { from: { '../b': 'http://a/b' } } }, ['stage', 'from', '../b']],
    [{ run: 'a', stage: { from: { b: null } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'ftp://ada:secret@a/b' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'ftp://a/b%0D%0ANOOP' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'gsiftp://a/b' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'http://user:word@a/b' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'http://a/b c' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'job:7m2k' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: 'job:7m2k/../b' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { from: { b: {} } } }, ['stage', 'from', 'b', 'url']],
    [{ run: 'a', stage: { from: { b: { url: 'http://a/b', sha256: 'abc' } } } }, ['stage', 'from', 'b', 'sha256']],
    [{ run: 'a', stage: { from: { b: { url: 'http://a/b', md5: 'abc' } } } }, ['stage', 'from', 'b', 'md5']],
    [{ run: 'a', stage: { in: ['b'], from: { './b': 'http://a/b' } } }, ['stage', 'from']],
    [{ run: 'a', stage: { from: { b: 'Home:/b' } } }, ['stage', 'from', 'b']],
    [{ run: 'a', stage: { out: ['b'], to: 'results' } }, ['stage', 'to']],
    [{ run: 'a', stage: { out: ['b'], to: 'home:/' } }, ['stage', 'to']],
    [{ run: 'a', stage: { out: ['b'], to: 'home:/a/../b' } }, ['stage', 'to']],
    [{ run: 'a', stage: { out: ['b'], to: 'home:/{index}' } }, ['stage', 'to']],
    [{ run: 'a', stage: { to: 'home:/b' } }, ['stage', 'to']],
    [{ run: 'a', nodes: 2, stage: { out: ['b'], to: 'home:/{job}' } }, ['stage', 'to']],
    [{ run: 'a', array: '1-2', stage: { out: ['b'], to: 'home:/{job}/{unit}' } }, ['stage', 'to']],
    [{ run: 'a', workdir: '..' }, ['workdir']],
    [{ run: 'a', retry: 3 }, ['retry']],
    [{ run: 'a', retry: { exit: -1 } }, ['retry', 'exit']],
    [{ run: 'a', retry: { codes: [75] } }, ['retry', 'codes']],
    [{ run: 'a', retry: { exit: 1, codes: 75 } }, ['retry', 'codes']],
    [{ run: 'a', retry: { exit: 1, codes: [] } }, ['retry', 'codes']],
    [{ run: 'a', retry: { exit: 1, codes: [75, 0] } }, ['retry', 'codes']],
    [{ run: 'a', retry: { exit: 1, codes: [256] } }, ['retry', 'codes']],
    [{ run: 'a', 'on-node-loss': 'fail' }, ['on-node-loss']],
    [{ run: 'a', 'queue-timeout': 0 }, ['queue-timeout']],
    [{ run: 'a', checkpoint: 'often' }, ['checkpoint']],
    [{ run: 'a', checkpoint: { every: 0 } }, ['checkpoint', 'every']],
    [{ run: 'a', checkpoint: { signal: 'NONE' } }, ['checkpoint', 'signal']],
    [{ run: 'a', checkpoint: { within: '30s' } }, ['checkpoint', 'within']],
    [{ run: 'a', checkpoint: { with: 'a b' } }, ['checkpoint', 'with']],
    [{ run: 'a', checkpoint: { with: 'dmtcp', signal: 'USR1' } }, ['checkpoint', 'signal']],
    [{ run: 'a', checkpoint: { from: '7m2k/1' } }, ['checkpoint', 'from']],
    [{ run: 'a', nodse: 4 }, ['nodse']],
    [{ run: 'a', limits: { tiem: '2h' } }, ['limits', 'tiem']],
  ])('%j is malformed at %j', (value, path) => {
    expect(fault(value)).toMatchObject({ code: 'JOB_MALFORMED', path })
  })

  test.each([
    [undefined, undefined],
    [false, undefined],
    [true, { network: false }],
    [{}, { network: false }],
    [{ network: true }, { network: true }],
  ])('accepts isolate: %j', (isolate, read) => {
    expect(readDescription({ run: 'a', isolate }).isolate).toEqual(read)
  })

  test.each([
    [{ spread: 'Site' }, { spread: 'Site' }],
    [{ spread: { by: 'Zone', min: 3 } }, { spread: 'Zone', placesMin: 3 }],
    [{ pack: { by: 'Site', max: 1 } }, { pack: 'Site', placesMax: 1 }],
    [{}, undefined],
  ])('accepts the arrangement %j', (fields, arrangement) => {
    expect(readDescription({ run: 'a', ...fields }).arrangement).toEqual(arrangement)
  })

  test.each([
    [{ spread: 'Site', pack: 'Site' }, ['pack']],
    [{ pack: { max: 1 } }, ['pack']],
    [{ pack: { by: 'Site', min: 1 } }, ['pack', 'min']],
    [{ spread: 3 }, ['spread']],
  ])('rejects the arrangement %j', (fields, path) => {
    expect(fault({ run: 'a', ...fields })).toMatchObject({ code: 'JOB_MALFORMED', path })
  })

  test('can attach a running process, which is never started or retried', () => {
    const attach = { pid: 4711, begun: '123456' }
    const read = { run: '', attached: attach, onNodeLoss: 'wait', retries: { nodeLoss: 0, exit: 0 } }
    expect(readDescription({ attach, cores: 2 })).toMatchObject(read)
    expect(fault({ attach, where: 'true' })).toMatchObject({ code: 'JOB_MALFORMED', path: ['where'] })
    expect(fault({ attach: { pid: 4711 } }).path).toEqual(['attach'])
  })

  test('can be a reservation without a command', () => {
    const reserve = { from: '2026-11-22T08:00Z', for: '2h' }
    const fromMs = Date.UTC(2026, 10, 22, 8)
    expect(readDescription({ reserve, nodes: 4 })).toMatchObject({
      nodes: 4,
      run: '',
      reserve: { fromMs, untilMs: fromMs + 7_200_000 },
    })
    expect(fault({ reserve, run: 'a' })).toMatchObject({ code: 'JOB_MALFORMED', path: ['run'] })
    expect(fault({ reserve: { ...reserve, from: '2026-11-22' } }).path).toEqual(['reserve', 'from'])
    expect(fault({ reserve: { ...reserve, for: '8d' } }).path).toEqual(['reserve', 'for'])
    expect(fault({ reserve: { ...reserve, spread: 'Site', pack: 'Site' } }).path).toEqual(['reserve', 'pack'])
    expect(fault({ reserve: { from: reserve.from } }).path).toEqual(['reserve'])
  })

  test.each([
    ['debian-12', undefined, 'debian-12'],
    ['./images/a.tar', { in: ['images//a.tar'] }, 'images/a.tar'],
    ['images/a.tar', { from: { 'images/a.tar': 'https://example.org/a.tar' } }, 'images/a.tar'],
  ])('accepts a node image or a staged file as its container: %s', (container, stage, read) => {
    expect(readDescription({ run: 'a', container, stage }).container).toBe(read)
  })

  test.each([
    ['queue', 'a,b'],
    ['allow', ['students']],
  ])('rejects a job with %s: %s', (name, value) => {
    expect(fault({ run: 'a', [name]: value })).toMatchObject({ code: 'JOB_MALFORMED', path: [name] })
  })

  test('suggests the right name for a misspelled field', () => {
    expect(fault({ run: 'a', wehre: 'true' }).hint).toContain('`where`')
    expect(fault({ run: 'a', stage: { inn: [] } }).hint).toContain('`in`')
    expect(fault({ run: 'a', zebra: 1 }).hint).toContain('run')
  })

  test('reports the position of a syntax error within an expression', () => {
    expect(fault({ run: 'a', where: 'Cores >=\n  && true' })).toMatchObject({
      code: 'EXPRESSION_MALFORMED',
      path: ['where'],
      line: 2,
      column: 3,
    })
  })

  test('treats null fields as absent', () => {
    expect(readDescription({ run: 'a', limits: null, env: null, where: null }).where).toBe('true')
  })

  test('property: any input yields a description or a typed error', () => {
    const fields = ['run', 'where', 'rank', 'nodes', 'cores', 'memory', 'env', 'limits', 'stage', '__proto__', 'name']
    const anything = fc.oneof(fc.anything(), fc.dictionary(fc.constantFrom(...fields), fc.anything()))
    fc.assert(
      fc.property(anything, (value) => {
        try {
          readDescription(value)
        } catch (thrown) {
          expect(['JOB_MALFORMED', 'JOB_FIELD_UNSUPPORTED', 'EXPRESSION_MALFORMED', 'EXPRESSION_TOO_LARGE']).toContain(
            asRoostError(thrown).code,
          )
        }
      }),
      { numRuns: 500 },
    )
  })
})

describe('quantities', () => {
  test.each([
    ['8GiB', 8 * 2 ** 30],
    ['1.5 GB', 1.5e9],
    ['512', 512],
    [1_024, 1_024],
    ['64 kB', 64_000],
    ['8 g', 8 * 2 ** 30],
    ['2.4GHz', undefined],
    ['-1', undefined],
    [-1, undefined],
    ['1e3', undefined],
    [Infinity, undefined],
    ['99999999 TiB', undefined],
  ])('%j parses as %j bytes', (written, bytes) => expect(parseBytes(written)).toBe(bytes))

  test.each([
    ['2h', 7_200_000],
    ['1h30m', 5_400_000],
    ['1d 2h', 93_600_000],
    ['500ms', 500],
    ['90', 90_000],
    [1.5, 1_500],
    ['2 weeks', undefined],
    ['', undefined],
    ['h', undefined],
    [true, undefined],
  ])('%j parses as %j ms', (written, ms) => expect(parseDurationMs(written)).toBe(ms))
})
