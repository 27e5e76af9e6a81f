import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { describe, expect, onTestFinished, test } from 'vitest'
import { expandItems, listItems } from '../../../aem/client/index.ts'
import { mpint } from '../../../aem/commands/interactive/ssh/transport.ts'
import { showJobs } from '../../../aem/commands/launch/dry-run.ts'
import { checkLateOption } from '../../../aem/commands/launch/operands.ts'
import { registerLaunch } from '../../../aem/commands/launch/index.ts'
import { parseJobText, parseJobTexts } from '../../../aem/description/index.ts'
import {
  commandForItem,
  commandForRow,
  indexesOf,
  mergeFields,
  readDescription,
  subsetText,
} from '../../../aem/protocol/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

function folderWith(files: Readonly<Record<string, string | Uint8Array>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'roost-items-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content)
  return folder
}

function outputOf({ run, env }: { run: string | readonly string[]; env: object }): string {
  const [program = '', ...args] = typeof run === 'string' ? ['bash', '-c', run] : run
  return execFileSync(program, args, {
    env: { ...process.env, ...env },
    encoding: 'utf8',
    cwd: folderWith({}),
    stdio: ['ignore'],
  })
}

/** Returns a context that collects notes, and whose daemon is `fetch`. */
function contextWith(notes: string[], fetch?: () => Promise<Response>): CommandContext {
  return {
    fetch,
    output: { progress: (note: string) => notes.push(note), line() {}, document() {} },
  } as unknown as CommandContext
}

describe('placeholders', () => {
  const item = 'a  \'b\' "c" $(echo d) `echo e`;\n* \\ $& {#}'

  test.each([
    ['printf %s {}'],
    ['printf %s "{}"'],
    ["printf %s '{}'"],
    ['printf %s'],
    ['printf %s "$(printf %s {})"'],
    ["# it's a comment\nprintf %s {}"],
    ['cat <<END\n{}\nEND'],
    [['printf', '%s']],
    [['env', 'sh', '-ec', 'printf %s {}']],
    [['sh', '-c', 'printf %s "$0"', '{}']],
  ])('keep the item as text in %j', (run) => {
    expect(outputOf(commandForItem(run, { item, index: 1 })).trimEnd()).toBe(item)
  })

  test('have the meanings of GNU parallel', () => {
    const expand = (path: string): string =>
      outputOf(commandForItem('echo {.} {/} {//} {/.} $(({#} + 1))', { item: path, index: 7 }))
    expect(expand('v1.0/a.tar.gz')).toBe('v1.0/a.tar a.tar.gz v1.0 a.tar 8\n')
    expect(expand('v1.0/a')).toBe('v1.0/a a v1.0 a 8\n')
  })

  test('are required in a pipeline', () => {
    expect(() => commandForItem('fit | tee log', { item, index: 1 })).toThrow('write {}')
  })
})

describe('an item that would be evaluated', () => {
  const attack = 'x[$(echo ran >&2)]'

  test.each([
    'echo $(( {} + 1 ))',
    'echo "$(( ({} + 1) * 1 ))"',
    'echo $[{} + 1]',
    '[[ {} -gt 1 ]] && echo 8',
    '[[ a && 9 -gt "{}" ]] && echo 8',
    '(( n = {} + 1 )); echo $n',
    'for ((i = 0; i <= {}; i++)); do :; done; echo $i',
    'let n={}+1; echo $n',
    "let 'n = {} + 1'; echo $n",
    'a=(1 2 3 4 5 6 7 8); echo ${a[{}]}',
    'a[{}]=8; echo ${a[7]}',
    's=12345678; echo ${s:{}}',
    'declare -i n={}+1; echo $n',
    'declare -i n; n={}; n+=1; echo $n',
    'n={}; echo $((n + 1))',
    'n="{}"; m=$n; echo $((1 + $m))',
    'echo $((ROOST_ITEM + 1))',
    "bash -c 'echo $(( {} + 1 ))'",
  ])('must be a whole number in %s', (code) => {
    for (const run of [code, ['bash', '-c', code]]) {
      expect(outputOf(commandForItem(run, { item: '7', index: 1 }))).toBe('8\n')
      for (const item of [attack, 'PATH', '1+1', '0.5'])
        expect(() => commandForItem(run, { item, index: 2 })).toThrow('item 2')
    }
    const row = code.replace('{}', '{n}').replace('ROOST_ITEM', 'ROOST_ITEM_N')
    expect(outputOf(commandForRow(row, { columns: ['n'], cells: ['7'], index: 1 }))).toBe('8\n')
    expect(() => commandForRow(row, { columns: ['n'], cells: ['a'], index: 2 })).toThrow('not a whole number in row 2')
  })

  test('is decimal in arithmetic, also under sh', () => {
    expect(outputOf(commandForItem(['sh', '-c', 'echo $(( {} + 1 )) {}'], { item: '010', index: 1 }))).toBe('11 010\n')
  })

  test('must be a whole number as a parameter of arithmetic', () => {
    const run = ['bash', '-c', 'echo $(($1 + 1))', 'bash']
    expect(outputOf(commandForItem(run, { item: '7', index: 1 }))).toBe('8\n')
    expect(() => commandForItem(run, { item: 'a', index: 1 })).toThrow('not a whole number')
  })

  test.each([
    ['echo $(( $(echo {}) ))'],
    ['read n <<<{}; echo $((n))'],
    ['f() { [[ $1 -gt 1 ]]; }; f {}'],
    ['printf -v {} a'],
    [['bash', 'count', '{}']],
  ])('cannot bring a command into %j', (run) => {
    expect(() => commandForItem(run, { item: attack, index: 1 })).toThrow('has a command inside')
  })

  test.each([
    ['eval echo {}'],
    ['echo "gzip {}" | bash -e'],
    ["sh -c 'echo {}'"],
    [`sh -c "echo '{}'"`],
    ['ssh host cat'],
    [['python3', '-c', 'print("{}")']],
    [['perl', '-e', 'print {}']],
  ])('must be harmless in the code of %j', (run) => {
    expect(() => commandForItem(run, { item: 'data/a-1.csv', index: 1 })).not.toThrow()
    expect(() => commandForItem(run, { item: `a'";reboot`, index: 1 })).toThrow('code that another program runs')
  })

  test.each([
    'echo {}',
    'n=$(echo {} | wc -c); : $((n + $(echo {} | wc -l))); echo {}',
    ': $((1 + 2)); [[ {} == a && 1 -gt 2 ]]; echo "${u:-{}}"',
    'declare -A m; m[{}]=1; echo "${!m[@]}"',
    'n={}; : $((${#n} + 1)); echo "$n"',
    `sh -c 'echo "$0"' {}`,
    `sh -c 'echo "{}"'`,
    'echo let {} | cut -c5-',
  ])('stays text in %s', (run) => {
    expect(outputOf(commandForItem(run, { item: 'a (1).csv', index: 1 }))).toBe('a (1).csv\n')
  })

  test('stays text if nothing evaluates it', () => {
    expect(outputOf(commandForItem('echo {}', { item: attack, index: 1 }))).toBe(`${attack}\n`)
  })
})

describe('column placeholders', () => {
  const cell = 'a  \'b\' "c" $(echo d) `echo e`;\n* \\ $& {seed}'
  const row = { columns: ['step size (µm)', 'seed', 'file'], cells: [cell, '7', 'in/a.csv'], index: 3 }

  test.each([
    ['printf %s {step size (µm)}', cell],
    ['printf %s "{step size (µm)}"', cell],
    ["printf %s '{step size (µm)}'", cell],
    ['printf %s "$ROOST_ITEM_STEP_SIZE_M"', cell],
    [['sh', '-c', 'printf %s {step size (µm)}'], cell],
    [['printf', '%s', '{step size (µm)}'], cell],
    ['printf %s', `${cell}7in/a.csv`],
    [['printf', '%s'], `${cell}7in/a.csv`],
    ['echo {file/.} {file//} $(({seed} + {#})) "$((({seed}) * 2))" {{x}} | awk \'{print}\'', 'a in 10 14 {x}\n'],
  ])('keep cells as text in %j', (run, expected) => {
    expect(outputOf(commandForRow(run, row))).toBe(expected)
  })

  test.each([
    ['echo {sead}', 'did you mean {seed}?'],
    ['echo {}', 'it has {step'],
    ['fit | tee log', 'write a placeholder'],
    [['bash', '-c', 'echo $(({step size (µm)}))'], 'not a whole number in row 3'],
    [['sh', '-c'], 'cannot be shell code'],
  ])('are refused in %j', (run, message) => {
    expect(() => commandForRow(run, row)).toThrow(message)
  })
})

describe('files of items', () => {
  const read = (content: string | Uint8Array, kind = 'table') => listItems({ [kind]: 'f' }, folderWith({ f: content }))

  test.each([
    'id,text\n007,"é€, a\nb"\n',
    '\uFEFFid;text;;\r\n;;;\r\n007;"é€, a\r\nb";;\r\n\r\n',
    'sep=|\rid|text\r007|"é€, a\rb"',
    'My runs,\n\nid,text\n007,"é€, a\nb"',
    'id, text\n007, "é€, a\nb"',
    ',id,text\n0,007,"é€, a\nb"',
    Buffer.from('\uFEFFid\ttext\r\n007\t"é€, a\nb"', 'utf16le'),
  ])('give the same row in dialect %#', async (content) => {
    expect(await read(content)).toMatchObject({ columns: ['id', 'text'], items: [JSON.stringify(['007', 'é€, a\nb'])] })
  })

  test.each([
    ['PK\x03\x04', 'is a workbook'],
    [Buffer.from('id;text\n007;\xE9', 'latin1'), 'f:2: this line is not valid UTF-8'],
    ['a,a\n1,2', 'f:1: two columns are named "a"'],
    ['1,2\n3,4', 'f:1: expected column names'],
    ['a,b\n"1\n",2\n3', 'f:4: expected 2 cells'],
    ['rate\n0,5', 'f:2: found 2 cells'],
    ['a,b\n1,"2', 'f:2: unterminated quote'],
    ['a,b\n1,"x\n2,"y"', 'f:2: unexpected text after a closing quote'],
    ['a,b\n', 'only a header'],
  ])('are refused as %j', async (content, message) => {
    await expect(read(content)).rejects.toThrow(message)
  })

  test('keep stray spaces and decimal commas, and point them out', async () => {
    expect(await read('a\n\nb \n c', 'lines')).toMatchObject({
      items: ['a', 'b ', ' c'],
      notes: [expect.stringContaining('f:3 (and 1 more): "b " starts or ends with a space')],
    })
    expect(await read('a;b\nx ;0,5')).toMatchObject({
      items: ['["x ","0,5"]'],
      notes: [expect.stringContaining('"x "'), expect.stringContaining('"0,5"')],
    })
  })

  test('keep quotes inside cells, and drop spaces after a closing quote', async () => {
    expect((await read('a,b,c\n3.5" disk,"""x"" y","z" ')).items).toEqual([JSON.stringify(['3.5" disk', '"x" y', 'z'])])
  })

  test('can be commands with comments and continued lines', async () => {
    expect((await read('# all\r\na \\\r\n b\r\n\r\nc', 'commands')).items).toEqual(['a \\\n b', 'c'])
  })
})

describe('items', () => {
  test('are matching files in natural order', async () => {
    const folder = folderWith({ '10.csv': '', '9.csv': '', '-x.csv': '', '[9].txt': '' })
    expect((await listItems({ files: ['*.csv', '[9].txt', join(folder, '9.csv')] }, folder)).items).toEqual([
      './-x.csv',
      '9.csv',
      '10.csv',
      '[9].txt',
    ])
    await expect(listItems({ files: ['*.tsv'] }, folder)).rejects.toThrow('no file matches')
    await expect(listItems({ files: ['..'] }, folder)).rejects.toThrow('is not inside')
  })

  test.each(['utf8', 'utf16le'] as const)('are lines saved on Windows as %s', async (encoding) => {
    const folder = folderWith({ list: Buffer.from('\uFEFF007\r\n\r\né b', encoding) })
    expect((await listItems({ lines: 'list' }, folder)).items).toEqual(['007', 'é b'])
  })

  test.each([
    ['\n', 'is empty'],
    ['a\n\xE9', 'list:2'],
    ['a\n'.repeat(1_000_001), 'at most 1000000'],
  ])('are refused in bad list %#', async (text, message) => {
    await expect(listItems({ lines: 'list' }, folderWith({ list: Buffer.from(text, 'latin1') }))).rejects.toThrow(
      message,
    )
  })

  test('stay out of the description', async () => {
    const { raw } = await expandItems(
      { each: { lines: 'list' }, array: '1-10000%4' },
      folderWith({ list: 'item\n'.repeat(9_000) }),
    )
    expect(raw).toMatchObject({ array: '1-9000%4', stage: { here: true } })
    expect(JSON.stringify(raw).length).toBeLessThan(1_000)
  })
})

test('thousands of scattered elements can be selected', () => {
  const chosen = Array.from({ length: 3_000 }, (_, at) => 3 * at + 2)
  const { array } = readDescription({ run: 'true', array: '1-10000', only: subsetText({ indexes: '1-10000' }, chosen) })
  expect([...indexesOf(array!)]).toEqual(chosen)
})

describe('submit', () => {
  const jsdl = `<JobDefinition xmlns="http://schemas.ggf.org/jsdl/2005/11/jsdl"><JobDescription><Application>
    <POSIXApplication xmlns="http://schemas.ggf.org/jsdl/2005/11/jsdl-posix"><Executable>/bin/echo</Executable>
    <Error>logs/err</Error></POSIXApplication></Application></JobDescription></JobDefinition>`

  test.each([
    ['YAML', 'run: echo\ncores: 8'],
    ['YAML with parameters', 'run: echo "$1" "$2" | cat'],
    ['JSON', '{ "run": ["echo"] }'],
    ['JDL', '[ Executable = "/bin/echo"; StdError = "err"; ]'],
    ['JSDL', jsdl],
    ['a script', '#!/bin/sh\necho "$@"'],
  ])('passes arguments and options to %s', (_, text) => {
    const { description } = parseJobText(text, 'job', undefined, { args: ["it's", '$HOME'], overrides: { cores: 2 } })
    expect(description.cores).toBe(2)
    expect(outputOf({ ...description, env: { TMPDIR: folderWith({}) } })).toMatch(/(?<!HOME )it's \$HOME\n$/)
  })

  test.each(['#SBATCH -c 1', '#PBS -N a', '#$ -N a', '#BSUB -J a'])(
    'passes arguments once to a script with %s',
    (line) => {
      const { description } = parseJobText(`#!/bin/sh\n${line}\ntrue`, 'job', undefined, {
        args: ['word'],
        overrides: { name: 'b' },
      })
      expect([description.name, [description.run].flat().filter((word) => word === 'word')]).toEqual(['b', ['word']])
    },
  )

  test('uses the arguments of an HTCondor file only as macros', () => {
    const text = 'executable = /bin/echo\ntransfer_executable = false\narguments = $(n)\nqueue\n'
    expect(outputOf(parseJobText(text, 'job', undefined, { args: ['n=5'] }).description)).toBe('5\n')
  })

  test('refuses arguments that would be lost', () => {
    expect(() => parseJobText("run: ls | awk '{print $1}'", 'job', undefined, { args: ['x'] })).toThrow('no place')
  })

  test("merges options into the file's fields", () => {
    const file = { pack: 'Site', gpus: 2, limits: { time: 1, disk: 2 }, stage: { in: ['a'] } }
    expect(
      mergeFields(file, { spread: 'Site', gpus: { memory: 3 }, limits: { time: 4 }, stage: { in: ['b'] } }),
    ).toEqual({
      spread: 'Site',
      gpus: { count: 2, memory: 3 },
      limits: { time: 4, disk: 2 },
      stage: { in: ['a', 'b'] },
    })
  })
})

describe('the command line', () => {
  async function parse(line: string, notes: string[] = []): Promise<unknown[]> {
    const program = new Command().exitOverride().option('--json').option('--config <file>').version('1', '--version')
    registerLaunch(program, contextWith(notes))
    let parsed: unknown[] = []
    for (const command of program.commands)
      command.action(() => void (parsed = [command.args.join(' '), command.opts()]))
    await program.parseAsync(line.split(' '), { from: 'user' })
    return parsed
  }

  test.each([
    ['submit f --dry-run --key k --json', 'f', { dryRun: true, key: 'k' }],
    ['submit -c2 --name n - a', '- a', { cores: 2, name: 'n' }],
    [
      'submit f a --model m --output o -i -1 --time=1h',
      'f a --model m --output o -i -1',
      { time: '1h', lateOption: '--time' },
    ],
    ['submit f --time 1h -- a', 'f a', { time: '1h' }],
    ['submit f -- --key k', 'f --key k', {}],
    ['run -it bash', 'bash', { interactive: true, tty: true }],
    ['run -i -- grep -i x', 'grep -i x', { interactive: true }],
    ['run -- grep -i x', 'grep -i x', {}],
  ])('%s', async (line, operands, options) => {
    expect(await parse(line)).toEqual([operands, options])
  })

  test.each(['run echo\thello --cores 2', 'run true --json', '--config run run -yc 2 --name n sleep 1'])(
    '%s is not ambiguous',
    (line) => expect(parse(line)).resolves.toHaveLength(2),
  )

  test.each([
    ['#!/bin/sh\nfit "$@"', [], true],
    ['#!/usr/bin/env python3\nmain()', [], true],
    ['run: fit', ['a'], true],
    ["#!/bin/bash\n# costs $5\nfit | awk '{print $1}'", [], false],
    ['run: fit', [], false],
    ['executable = /bin/echo\narguments = $(n)\nqueue\n', ['n=5'], false],
  ])('an option after the file %j with the arguments %j is ambiguous: %s', (text, args, isAmbiguous) => {
    const check = (): void => checkLateOption('--name', 'f', parseJobText(text, 'f', undefined, { args }), args)
    if (isAmbiguous) expect(check).toThrow('--name could be an option of roost or of f')
    else expect(check).not.toThrow()
  })

  test.each([
    ['submit f --dryrun', 'unknown option'],
    ['run grep -i x', 'could be'],
    ['run --here sh t.sh --resume --name x', '--resume could be'],
    ['run python fit.py --config=c', '--config=c could be'],
    ['run ./train --resume', '--resume could be'],
    ['run -c 1 mkdir -p x', 'could be'],
    ['run head -n 1 d', '-n 1 could be'],
    ['run --here head -n1 d', '-n1 could be'],
    ['run du -h d', '-h could be'],
    ['run python --config c fit.py', '--config c could be'],
    ['run tool --version x', '--version could be'],
  ])('%s is refused', async (line, message) => {
    await expect(parse(line)).rejects.toThrow(message)
  })
})

describe('a dry run of many jobs', () => {
  const jobs = parseJobTexts(
    Array.from({ length: 60 }, (_, at) => `run: echo ${at}\ncores: ${1 + (at % 2)}`).join('\n---\n'),
    'jobs',
  )

  test('searches once for each set of requirements', async () => {
    let searchesCount = 0
    await showJobs(
      contextWith([], async () => Response.json({ headline: String(++searchesCount) })),
      jobs,
    )
    expect(searchesCount).toBe(2)
  })

  test('warns once without a daemon, and stops if it is interrupted', async () => {
    const notes: string[] = []
    await showJobs(
      contextWith(notes, () => Promise.reject(new RoostError('DAEMON_UNREACHABLE', 'down'))),
      jobs,
    )
    await expect(
      showJobs(
        contextWith(notes, () => Promise.reject(new RoostError('CANCELLED', 'interrupted'))),
        jobs,
      ),
    ).rejects.toThrow('interrupted')
    expect(notes).toEqual(['cannot check for matching nodes: down'])
  })
})

test.each([
  ['00007f', '7f'],
  ['0080', '0080'],
  ['80', '0080'],
])('an SSH shared secret of %s is encoded as %s', (bytes, encoded) => {
  expect(mpint(Buffer.from(bytes, 'hex')).toString('hex')).toBe(encoded)
})
