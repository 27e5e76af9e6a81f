import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { convert } from '../../../aem/commands/launch/convert.ts'
import { submit } from '../../../aem/commands/launch/submit.ts'
import { wait } from '../../../aem/commands/results/wait.ts'
import { RoostError } from '../../../overlay/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { Grid, statusOf, terminalAt } from './grid.ts'

const SCRIPT = `#!/bin/sh
#SBATCH --cpus-per-task=2 --partition=long
#ROOST name: check
test "$SLURM_CPUS_PER_TASK" = 2 && test -n "$SLURM_JOB_ID"
`

function fileOf(text: string | Uint8Array, name = 'job'): string {
  const file = join(temporaryDirectory(), name)
  writeFileSync(file, text)
  return file
}

test('a script is submitted and runs', async () => {
  const terminal = terminalAt(await new Grid().add(0))
  const file = fileOf(SCRIPT)
  await submit(terminal.context, file, { sbatch: [`--chdir=${temporaryDirectory()}`] })
  expect(terminal.progress.join('\n')).toContain(`${file}:2:27: --partition: no effect here`)
  expect(await statusOf(wait(terminal.context, ['@last']))).toBe(0)
})

test('a key finds a batch script again after its folder has changed, unless its inputs or arguments differ', async () => {
  const { context, lines } = terminalAt(await new Grid().add(0))
  const [folder, file] = [temporaryDirectory(), fileOf(SCRIPT.replace('name: check', 'stage: { in: [data] }'))]
  const options = { key: 'once', sbatch: [`--chdir=${folder}`, '--hold'] }
  writeFileSync(join(file, '../data'), 'first')
  await submit(context, file, options)
  writeFileSync(join(folder, 'submit.log'), 'retrying')
  await submit(context, file, options)
  expect(lines).toEqual([lines[0], lines[0]])
  await expect(submit(context, file, { ...options, args: ['x'] })).rejects.toMatchObject({ code: 'CONFLICT' })
  writeFileSync(join(file, '../data'), 'second')
  await expect(submit(context, file, options)).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('a dry run shows the job and what it would match, and submits nothing', async () => {
  const node = await new Grid().add(0)
  node.attributes = { Cores: 4 }
  const terminal = terminalAt(node)
  await submit(terminal.context, fileOf(SCRIPT.replace('#ROOST name: check', '#ROOST where: Cores >= 64')), {
    dryRun: true,
  })
  expect(terminal.lines[0]).toMatch(/^# no node has Cores >= 64/)
  expect(terminal.lines.join('\n')).toContain('where: Cores >= 64')
  expect(terminal.documents).toEqual([
    {
      jobs: [
        {
          description: expect.objectContaining({ cores: 2 }),
          notes: [expect.stringContaining('--partition')],
          matches: expect.objectContaining({ isWhole: true }),
        },
      ],
    },
  ])
  expect(terminal.context.last.get('job')).toBeUndefined()
})

test('a dry run validates a description without a daemon', async () => {
  const terminal = terminalAt({
    fetch: async () => {
      throw new RoostError('DAEMON_UNREACHABLE', 'no daemon')
    },
  })
  await submit(terminal.context, fileOf('run: date'), { dryRun: true })
  expect(terminal.lines).toEqual(['run: date'])
  await expect(submit(terminal.context, fileOf('run: date\nnodez: 2'), { dryRun: true })).rejects.toMatchObject({
    exitCode: 2,
  })
})

test('converts a job file to another format', async () => {
  const terminal = terminalAt(await new Grid().add(0))
  await convert(terminal.context, fileOf('run: [date]\nisolate: true'), { to: 'jdl' })
  expect(terminal.lines.join('\n')).toContain('Executable = "date";')
  expect(terminal.progress).toEqual([
    'jdl cannot express isolate; written as roost extensions, which other tools ignore',
  ])
  await expect(convert(terminal.context, fileOf('run: date'), { to: 'xml' })).rejects.toMatchObject({ code: 'USAGE' })
})

test('accepts UTF-16 with a byte order mark and rejects Latin-1', async () => {
  const terminal = terminalAt(await new Grid().add(0))
  const text = 'run: echo café'
  await convert(terminal.context, fileOf(Buffer.from(`\ufeff${text}`, 'utf16le')), { to: 'yaml' })
  await convert(terminal.context, fileOf(Buffer.from(`\ufeff${text}`, 'utf16le').swap16()), { to: 'yaml' })
  expect(terminal.lines).toEqual([text, text])
  const latin = convert(terminal.context, fileOf(Buffer.from(text, 'latin1')), { to: 'yaml' })
  await expect(latin).rejects.toMatchObject({ code: 'JOB_MALFORMED', message: expect.stringContaining('UTF-8') })
})
