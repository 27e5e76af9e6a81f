import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { decodeScript, parseJobText, type JobText, type ReadOptions } from '../../../aem/description/index.ts'
import { evaluate, isTrue, parseExpression, scopeOf, type Attributes } from '../../../overlay/index.ts'
import { runText } from './run-text.ts'

const GIB = 2 ** 30
const NODES: readonly Attributes[] = [
  { Name: 'n01', Cores: 8, FreeCores: 8, Features: ['fast', 'rack1'], CpuModel: 'Intel(R) Xeon(R)' },
  { Name: 'n02', Cores: 4, FreeCores: 4, Features: 'rack2', Gpus: 2, GpuModel: 'NVIDIA A100-SXM4-40GB' },
  { Name: 'n03.lab', Cores: 4, FreeCores: 0, rack2: true, fast: true, Gpus: 2, GpuModel: 'NVIDIA A10' },
]

function read(options: string, invocation: ReadOptions = {}, body = 'date'): JobText {
  const text = `#!/bin/sh\n${options.replaceAll(/^/gm, '#SBATCH ')}\n${body}\n`
  return parseJobText(text, 'job.sh', undefined, { directory: '/home/u/fit', nodes: () => NODES, ...invocation })
}

/** Runs a job and returns one of its files, with the sandbox's path replaced by `COPY`. */
function outputOf(job: JobText, file = 'slurm-1234.out'): string {
  const inputs = Object.fromEntries(
    (job.inputs ?? []).map(({ name, bytes }) => [name, new TextDecoder().decode(bytes)]),
  )
  const { sandbox } = runText(job, { inputs })
  return readFileSync(join(sandbox, file), 'latin1').replaceAll(sandbox, 'COPY')
}

test.each<[string, object]>([
  ['-n 8', { nodes: 1, cores: 8 }],
  ['-n 10', { nodes: 3, cores: 4, tasks: { count: 10 } }],
  ['-n 8 -x n01', { nodes: 2, cores: 4 }],
  ['-n 6 --tasks-per-node 2 -c2', { nodes: 3, cores: 4, tasks: { count: 6, perNode: 2, cores: 2 } }],
  ['-N 1-3', { nodes: 2 }],
  ['-N 1-3 --use-min-nodes', { nodes: 1 }],
  ['-N 3 -n 2', { nodes: 2 }],
  ['-HOn16', { hold: true, nodes: 1, cores: 1, tasks: { count: 16 } }],
  ['-N 2 --gpus=2', { gpus: { count: 1 } }],
  ['-G 4 --cpus-per-gpu=2 --mem-per-gpu=1gb', { nodes: 2, cores: 4, limits: { memoryBytes: 2 * GIB } }],
  ['-G 2 --gpus-per-task=a100:1', { tasks: { count: 2, gpus: 1 }, gpus: { count: 2, model: 'a100' } }],
  ['--gres=gpu:2,gpumem:20g --ntasks-per-gpu=2', { cores: 4, gpus: { count: 2, minMemoryBytes: 20 * GIB } }],
  ['--tres-per-task=cpu=3,gres/gpu=1', { cores: 3, gpus: { count: 1 } }],
  ['--exclusive --mem-per-cpu=1G', { memoryBytes: GIB }],
  ['--job=a#b -c 2', { name: 'a', cores: 1 }],
  ['-J a\\ \'b #\'"c"', { name: 'a b #c' }],
  ['--array=[42,7,5-8]%2', { array: { indexes: '5-8,42', atOnce: 2 } }],
  ['--nice --exclusive', { priority: -100, exclusive: true, graceMs: 30_000 }],
  ['--mail-user=a@b --mail-type=begin\n--mail-type=end', { notify: { on: ['begin', 'end'] } }],
  ['-D /home/u/fit/sub/', { workdir: 'sub' }],
  [
    '-d after:7+5?afterok:8_1?singleton',
    {
      afterMode: 'any',
      singleton: true,
      after: [
        { job: '7', on: 'started', delayMs: 300_000 },
        { job: '8_1', on: 'done' },
      ],
    },
  ],
])('translates %j', (options, expected) => {
  expect(read(options).description).toMatchObject(expected)
})

test.each([
  ['-C fast', 'n01 n03.lab'],
  ['-C a10', 'n03.lab'],
  ['-C intel|a100', 'n01 n02'],
  ['-C rack1|rack2&gpu', 'n02 n03.lab'],
  ['-C rack1|(rack2&fast)', 'n01 n03.lab'],
  ['-N 2 -C [rack1|rack2]', 'n02 n03.lab'],
  ['-C [rack1*1&rack2*1]', 'n01 n02'],
  ['-w n[02-03]', 'n02 n03.lab'],
  ['-N 2 -w n03', 'n01 n03.lab'],
  ['-x n0[1,3],other[1-5000]', 'n02'],
])('%s selects %s', (options, names) => {
  const where = parseExpression(read(options).description.where)
  const selected = NODES.filter((node) => isTrue(evaluate(where, { my: scopeOf(node), target: scopeOf(node) })))
  expect(selected.map((node) => node['Name']).join(' ')).toBe(names)
})

test('reports every problem with its line', () => {
  expect(() => read('--mem=lots\n--tme 3\n--signal=NOPE\n--cpus=2\nhetjob\n-C a&')).toThrow(
    /6 problems:\n.*:2:9: --mem.*\n.*:3:9: .*\n.*:4:9: --signal.*\n.*:5:9: .*ambiguous.*\n.*:6:9: hetjob.*\n.*:7:9: --constraint/,
  )
})

test('lists the options without effect in one note', () => {
  expect(read('-p gpu\n-A lab --hint=nomultithread').notes).toEqual([
    'job.sh:2:9: --partition, --account, --hint: no effect here',
  ])
})

test('warns about a cluster path unless a volume is mounted there', () => {
  const notes = (mount) => read('-t 1', { overrides: { mounts: [mount] } }, 'wc /scratch/sets/a').notes
  expect(notes('sets:/=/scratch/sets:ro')).toEqual([])
  expect(notes('sets:/=/scratch/set')).toEqual([expect.stringContaining('not sent')])
})

test('variables override directives, and the command line overrides both', () => {
  const env = { SBATCH_JOB_NAME: 'b', SBATCH_MEM_PER_NODE: '9G' }
  const job = read('-J a -c 2 -t 1', { env, sbatch: ['--mem-per-cpu=1G'], overrides: { limits: { time: '10' } } })
  expect(job.description).toMatchObject({ name: 'b', limits: { memoryBytes: 2 * GIB, timeMs: 600_000 } })
})

describe('exported variables', () => {
  test('all travel as secrets, apart from harmless settings and those of the session', () => {
    const names = 'HIGH_PASS PGPW TEMP PROMPT HOST SSH_KEY QT_QPA_PLATFORM NPM_TOKEN _JAVA_OPTIONS user'.split(' ')
    const inherited = Object.fromEntries(names.map((name) => [name, 'hidden']))
    const plain = { OMP_NUM_THREADS: '2', LC_ALL: 'C' }
    const session = { DISPLAY: ':0', HOME: '/home/u', SSL_CERT_FILE: '/ca', LANG: 'de_DE.UTF-8', ROOST_TOKEN: 't' }
    const env = { ...inherited, ...plain, ...session, CODE: 'read again' }
    const job = read('-t 1', { env, overrides: { secrets: ['CODE'] } })
    expect(job.secrets).toEqual(inherited)
    expect(job.description.env).toEqual(plain)
    expect(job.remarks).toEqual([expect.stringContaining('exporting 12 variables: HIGH_PASS, HOST, ')])
    expect(JSON.stringify(job.raw)).not.toContain('hidden')
  })

  test('include no functions, so a script that calls one is refused', () => {
    const env = { 'BASH_FUNC_prepare%%': '() { :; }', 'BASH_FUNC_module%%': '() { :; }' }
    expect(() => read('-t 1', { env }, 'prepare >out')).toThrow('function prepare')
    for (const body of ['# prepare\nmodule load gcc', 'prepare() { :; }; prepare'])
      expect(read('-t 1', { env }, body).description.secrets).toBeUndefined()
  })

  test('are secrets if they are named, unless the script spells out the value', () => {
    const job = read('-t 1', { env: { A: 'hidden1', DISPLAY: ':0' }, sbatch: ['--export=A,DISPLAY,B=hidden2'] })
    expect(job.secrets).toEqual({ A: 'hidden1', DISPLAY: ':0', B: 'hidden2' })
    expect(read('--export=B=2', { env: {} }).description.env).toMatchObject({ B: '2' })
  })

  test.each(['sh', 'bash'])('name the copy of the folder under %s, without appearing in the command', (shell) => {
    const env = { OPTIONS: '--in /w/p/a --old /w/p2 --key hidden /w/p', PATH: '/usr/bin:/bin' }
    const job = read('-t 1', { env, directory: '/w/p' })
    const [, , command = ''] = job.description.run
    expect(command).not.toContain('hidden')
    const mapping = command.slice(0, command.indexOf('\nPATH='))
    const printed = execFileSync(shell, ['-c', `${mapping}\nprintenv OPTIONS`], {
      env: { ...env, ROOST_FOLDER: '/c' },
      stdio: ['ignore'],
    })
    expect(String(printed)).toBe('--in /c/a --old /w/p2 --key hidden /c\n')
  })

  test.each([[[]], [['--export=SEED,LR,NEW']]])("keep the original job's values in a rerun with %j", (sbatch) => {
    const first = read('-t 1', { env: { SEED: '7', LR: '0.1' }, sbatch })
    const rerun = { env: { SEED: '8', NEW: '1' }, sbatch, original: { ...first.description, exported: first.secrets } }
    const job = read('-t 1', rerun)
    expect(job.secrets).toEqual({ SEED: '7', LR: '0.1', NEW: '1' })
    expect(job.notes).toEqual([expect.stringContaining("job's SEED, not"), expect.stringContaining('exporting NEW,')])
    const overridden = read('-t 1', { ...rerun, overrides: { env: { SEED: '9' } } })
    expect({ ...overridden.secrets, ...overridden.description.env }).toMatchObject({ SEED: '9', LR: '0.1' })
    expect(overridden.notes.join()).not.toContain('SEED')
    expect(() => read('-t 1', { ...rerun, original: first.description })).toThrow('got LR as a secret')
  })

  test('give way to an edited directive in a rerun', () => {
    const original = read('--export=ALL,LR=1', { env: {} }).description
    expect(read('--export=ALL,LR=2', { env: {}, original }).description.env).toMatchObject({ LR: '2' })
  })

  test('warn in a rerun only if the PATH is another', () => {
    const original = read('-t 1', { env: { PATH: '/venv/bin:/bin' } }).description
    expect(read('-t 1', { env: { PATH: '/venv/bin:/bin' }, original }).notes).toEqual([])
    expect(read('-t 1', { env: { PATH: '/bin' }, original }).notes).toEqual([expect.stringContaining("shell's PATH")])
  })

  test.each([
    [[], 'echo $HF_TOKEN'],
    [['--export=HF_TOKEN'], 'true'],
  ])('need the secrets again in a rerun with %j', (sbatch, body) => {
    const original = read('-t 1', { env: { HF_TOKEN: 'hidden' }, sbatch }, body).description
    const rerun = (options: ReadOptions): JobText => read('-t 1', { env: {}, sbatch, original, ...options }, body)
    expect(() => rerun({})).toThrow('got HF_TOKEN as a secret')
    expect(rerun({ env: { HF_TOKEN: 'renewed' } }).secrets).toEqual({ HF_TOKEN: 'renewed' })
    expect(rerun({ overrides: { env: { HF_TOKEN: '' } } }).description.secrets).toBeUndefined()
  })
})

describe.each([
  ['short', ''],
  ['long', `\n#${'x'.repeat(200_000)}`],
])('a %s script', (_, padding) => {
  test('has paths under the submit directory mapped, and no others', () => {
    const invocation = { env: { HOME: '/home/u', DATA: '/home/u/fit/d' }, args: ['$(a) b', '--in=/home/u/fit'] }
    const body = `echo '/home/u/fit/a' ~/fit "$HOME/fit" -I/home/u/fit $DATA "$@" /home/u/fit2 /x/home/u/fit u@h:/home/u/fit`
    expect(outputOf(read('-o /home/u/fit/logs/%6j.out', invocation, body + padding), 'logs/001234.out')).toBe(
      'COPY/a COPY COPY -ICOPY COPY/d $(a) b --in=COPY /home/u/fit2 /x/home/u/fit u@h:/home/u/fit\n',
    )
  })

  test('keeps bytes that are not UTF-8', () => {
    const body = `tail -n +3 "$0" # gr\xF6\xDF1 \xC3\xA9 \\c %s ' /home/u/fit${padding}`
    expect(outputOf(read('-t 1', {}, decodeScript(Buffer.from(body, 'latin1'))))).toBe(
      `${body.replace('/home/u/fit', 'COPY')}\n`,
    )
  })
})

test('a path that leads out of the submit directory is not mapped', () => {
  expect(outputOf(read('-t 1', {}, 'echo /home/u/fit/../x /home/u/fit/..x'))).toBe('/home/u/fit/../x COPY/..x\n')
})

test('a script can find its own file in the copy', () => {
  const files = { isFile: (path: string) => path === '/home/u/fit/job.sh' } as never
  expect(outputOf(read('-t 1', { files }, 'echo $ROOST_SCRIPT'))).toBe('COPY/job.sh\n')
})

test('output goes to the submit directory if the node lacks the requested one', () => {
  expect(outputOf(read('-D /nonexistent -o /nonexistent/%j.log', {}, 'pwd'), '1234.log')).toBe('COPY\n')
})

test('a script that runs in place keeps its own spelling of the directory', () => {
  const job = read('-t 1', { directory: '/my dir' }, String.raw`printf '[%s]' /my\ dir/a "/my dir/b"`)
  const { sandbox } = runText(job, { env: { ROOST_FOLDER: '/my dir', ROOST_SUBMIT_DIR: '/my dir' } })
  expect(readFileSync(join(sandbox, 'slurm-1234.out'), 'utf8')).toBe('[/my dir/a][/my dir/b]')
  expect(outputOf(job)).toBe('[COPY/a][COPY/b]')
})

test('notes what a script probably will not find on the node', () => {
  const { notes } = read('-t 1', {}, 'cd /home/u/fit\n. ~/.bashrc\nconda activate ml\nsbatch next.sh # ~/a')
  expect(notes.map((note) => note.split(': ', 2).join(' '))).toEqual([
    'job.sh:4:1 ~/.bashrc',
    'job.sh:5:1 conda activate',
    'job.sh:6:1 sbatch',
  ])
})

test('a directive must be UTF-8, except in its comment', () => {
  const latin = (text: string): string => decodeScript(Buffer.from(text, 'latin1'))
  expect(read(latin("-J fit # durée de l'essai")).description.name).toBe('fit')
  for (const options of ['-J café', '-J "a #é"'])
    expect(() => read(latin(options))).toThrow(/job\.sh:2:.*not valid UTF-8/)
  expect(() => parseJobText(latin('#!/bin/sh\n#PBS -N café\ndate'), 'a.pbs')).toThrow(/a\.pbs:2:.*not valid UTF-8/)
})
