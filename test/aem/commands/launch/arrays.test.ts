import { expect, onTestFinished, test, vi } from 'vitest'
import { programNameOf } from '../../../../aem/commands/launch/program-name.ts'
import { refuseStrayPlaceholders } from '../../../../aem/client/index.ts'
import type { JobFields } from '../../../../aem/protocol/index.ts'
import { asRoostError } from '../../../../overlay/index.ts'

function refusalOf(job: object): string | undefined {
  try {
    return void refuseStrayPlaceholders(job as JobFields)
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    return `${message}; ${hint}`
  }
}

test.each([
  [['sh', '-c', 'cd {} && OMP_NUM_THREADS=1 ./simulate --rate 2'], 'simulate'],
  [['bash', '-e', 'bin/sweep.sh', '{}'], 'sweep.sh'],
  [['source env/bin/activate; python3 fit.py {}'], 'python3'],
  [["sh -c 'gzip {}'"], 'gzip'],
  [['env', 'A=1', 'Rscript', 'a.R'], 'Rscript'],
  [['sh'], 'sh'],
  [['TOKEN="a secret word" fit {}'], 'fit'],
  [["export TOKEN='a;secret'; fit {}"], 'fit'],
  [['sh', '-c', 'time TOKEN=$(echo secret word) fit {}'], 'fit'],
  [['{} --version'], undefined],
])('an array of %j is named %s', (words, name) => expect(programNameOf(words)).toBe(name))

test('refuses placeholders outside the command, but not other braces or inherited variables', () => {
  const job = { run: 'fit {seed}', each: { table: 'runs.csv', columns: ['seed'] } }
  expect(refusalOf({ ...job, env: { SEED: '{seed}' } })).toContain('start the command with `export SEED={seed};`')
  expect(refusalOf({ ...job, stage: { out: ['{seed/.}.txt'] } })).toContain('{seed/.} in stage.out would not be')
  vi.stubEnv('PREVIEW', 'cat {}')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(refusalOf({ ...job, env: { JSON: '{"a":1}', OTHER: '${seed} {rate}', PREVIEW: 'cat {}' } })).toBeUndefined()
  expect(refusalOf({ run: 'fit', env: { FORMAT: '{}' } })).toBeUndefined()
})

test.each([
  [{ run: ['fit', '{#}'] }, '{#} in run would not be replaced; the command finds its index in $ROOST_ARRAY_INDEX'],
  [{ run: 'fit', env: { SEED: '1{#}' } }, '`export SEED=1${ROOST_ARRAY_INDEX};`'],
  [{ run: 'fit', each: '*.csv', env: { FLAGS: '-i {}' } }, '`export FLAGS="-i {}";`'],
  [
    { run: 'fit', stage: { upload: { '{#}.txt': 'home:/{element}.txt' } } },
    '{#} in stage.upload would not be replaced',
  ],
  [{ run: ['fit'], env: { SEED: '$ROOST_ARRAY_INDEX' } }, "`sh -c 'SEED=$ROOST_ARRAY_INDEX PROGRAM'`"],
  [{ run: ['fit'], each: '*.csv', env: { IN: '{}' } }, '`env IN={}`'],
  [{ run: 'fit', each: { table: 't', columns: ['host'] }, where: 'Name == "{host}"' }, '{host} in where'],
])('refuses the array %j', (job, note) => expect(refusalOf({ array: '1-2', ...job })).toContain(note))

test('leaves the braces of a shell, find or parallel alone in an array without items', () => {
  for (const run of ['echo ${#}; find . -exec rm {} +', 'parallel echo {#} ::: a'])
    expect(refusalOf({ array: '1-2', run })).toBeUndefined()
})
