import { expect, test } from 'vitest'
import { programNameOf } from '../../../../aem/commands/launch/program-name.ts'
import { strayPlaceholderNotes } from '../../../../aem/commands/launch/stray-placeholders.ts'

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

test('warns about placeholders outside the command, but not about other braces', () => {
  const job = { run: 'fit {seed}', each: { table: 'runs.csv', columns: ['seed'] } }
  const env = { SEED: '{seed}', JSON: '{"a":1}', OTHER: '${seed} {rate}' }
  expect(strayPlaceholderNotes({ ...job, env, stage: { out: ['{seed/.}.txt'] } })).toEqual([
    '{seed} in env.SEED is not replaced; start the command with `export SEED={seed};` instead',
    '{seed/.} in stage.out is not replaced; placeholders work only in the command',
  ])
  expect(strayPlaceholderNotes({ run: 'fit', env: { FORMAT: '{}' } })).toEqual([])
})

test.each([
  [{ run: ['fit', '{#}'] }, '{#} in run is not replaced; the command finds its index in $ROOST_ARRAY_INDEX'],
  [{ run: 'fit', env: { SEED: '1{#}' } }, '`export SEED=1${ROOST_ARRAY_INDEX};`'],
  [{ run: 'fit', each: '*.csv', env: { FLAGS: '-i {}' } }, '`export FLAGS="-i {}";`'],
  [{ run: 'fit', stage: { upload: { '{#}.txt': 'home:/{element}.txt' } } }, '{#} in stage.upload is not replaced'],
  [{ run: ['fit'], env: { SEED: '$ROOST_ARRAY_INDEX' } }, "`sh -c 'SEED=$ROOST_ARRAY_INDEX PROGRAM'`"],
  [{ run: ['fit'], each: '*.csv', env: { IN: '{}' } }, '`env IN={}`'],
  [{ run: 'fit', each: { table: 't', columns: ['host'] }, where: 'Name == "{host}"' }, '{host} in where'],
])('warns about the array %j', (job, note) =>
  expect(strayPlaceholderNotes({ array: '1-2', ...job })).toEqual([expect.stringContaining(note)]),
)

test('leaves the braces of a shell or of find alone in an array without items', () => {
  expect(strayPlaceholderNotes({ array: '1-2', run: 'echo ${#}; find . -exec rm {} +' })).toEqual([])
})
