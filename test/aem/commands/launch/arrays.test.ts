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
  [['{} --version'], undefined],
])('an array of %j is named %s', (words, name) => expect(programNameOf(words)).toBe(name))

test('warns about placeholders outside the command, but not about other braces', () => {
  const job = { run: 'fit {seed}', each: { table: 'runs.csv', columns: ['seed'] } }
  const env = { SEED: '{seed}', JSON: '{"a":1}', OTHER: '${seed} {rate}' }
  expect(strayPlaceholderNotes({ ...job, env, stage: { out: ['{seed/.}.txt'] } })).toEqual([
    '{seed} in env.SEED is not replaced; put `env SEED={seed}` before the program instead',
    '{seed/.} in stage.out is not replaced; placeholders work only in the command',
  ])
  expect(strayPlaceholderNotes({ run: 'fit', env: { FORMAT: '{}' } })).toEqual([])
})
