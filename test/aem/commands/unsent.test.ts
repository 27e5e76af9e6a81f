import { expect, test } from 'vitest'
import { unsentNotes } from '../../../aem/client/unsent.ts'
import { readDescription } from '../../../aem/protocol/index.ts'
import { folderWith } from '../data/folders/fixture.ts'

function notesFor(code: string, { stage = {}, isActive = false } = {}): string {
  const names = 'p/train.py p/data/a.csv p/runs/old p/empty/ p/x.log p/v/bin/python p/v/pyvenv.cfg sets/b'.split(' ')
  const home = folderWith({
    ...Object.fromEntries(names.map((name) => [name, ''])),
    'p/go.sh': 'python train.py',
    'p/.gitignore': 'data\nruns\nempty\n*.log\nv',
  })
  const job = readDescription({ run: code, stage: { here: true, directory: `${home}/p`, ...stage } })
  const env = { HOME: home, ...(isActive && { VIRTUAL_ENV: `${home}/p/v` }) }
  return unsentNotes({ code }, job, env)
    .map(({ text }) => text)
    .join('\n')
    .replaceAll(home, '~')
}

test.each([
  ['python train.py data/a.csv', /^ignored.*: data\/a.csv$/],
  ['python train.py --data data', /^ignored.*: data$/],
  ['wc data/*.csv', /^ignored.*: data$/],
  ['cd data; wc <a.csv', /^ignored.*: data\/a.csv$/],
  ['python train.py --set="$HOME/sets/b"', /^outside.*: ~\/sets\/b$/],
  ['ls ../sets', /^outside.*: ~\/sets$/],
  ['v/bin/python train.py', /^programs .*--env-from.*: v\/bin\/python$/],
])('points out what `%s` will lack', (code, note) => expect(notesFor(code)).toMatch(note))

test.each([
  'python train.py --output-dir runs/ --x empty/ >x.log; cat x.log',
  'mkdir -p runs; ls runs/ # data/a.csv',
  'echo data/a.csv; cp train.py runs/; make data',
  '/bin/cat /etc/passwd /dev/null /tmp . .. /only/on/nodes https://example.org/a',
])('says nothing about `%s`', (code) => expect(notesFor(code)).toBe(''))

test('counts named inputs as sent, and nothing else without a folder', () => {
  expect(notesFor('python train.py data/a.csv', { stage: { here: false, in: ['data/*.csv'] } })).toMatch(
    /--here.*: train.py$/,
  )
})

test('mentions the active environment only to a command that would use it', () => {
  for (const code of ['python -V', './train.py', 'sh go.sh'])
    expect(notesFor(code, { isActive: true })).toContain('--env-from active')
  expect(notesFor('hostname', { isActive: true })).toBe('')
})
