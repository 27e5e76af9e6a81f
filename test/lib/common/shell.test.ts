import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { bashSyntaxIn, shellCommand, withBashIfNeeded } from '../../../lib/common/shell/index.ts'

test.each([
  ['train &> log', '&>'],
  ['train "it\'s" &>>log', '&>'],
  ['train >& log', '>&FILE'],
  ['make |& tee log', '|&'],
  ['if [[ -e a ]]; then b; fi', '[['],
  ['[ "$a" == b ]', '=='],
  ['cd a && source env.sh', 'source'],
  ['for i in {1..10}; do a; done', '{A..B}'],
  ['mkdir out/{a,b}', '{A,B}'],
  ['diff <(a) b', '<('],
  ['cat <<<"$a"', '<<<'],
  ['for ((i=0; i<3; i++)); do a; done', '(('],
  ["cut -d $'\\t'", "$'"],
  ['cat <<E &>log\na\nE', '&>'],
  ['a --seed $RANDOM', '$RANDOM'],
])('points out the bash syntax in %j', (code, name) => {
  expect(bashSyntaxIn(code)).toContain(name)
})

test.each([
  'train >log 2>&1 & wait; echo a >&2; a &&>b',
  `bash -c 'a &> b; source c' "[[ {1..3} <(" \\&>d`,
  'cp source target # a |& b',
  "python <<'E'\nx=(1,2)\nsource = {1,2}\nE",
  'echo $((1<(2))) ${a:-b,c} ${a%/*} ${#a} {} {/.} {name}; { a; b; }',
  "ls [[:alpha:]]*; grep 'a$' b; letter; ((a); b)",
])('accepts %j', (code) => {
  expect(bashSyntaxIn(code)).toEqual([])
})

test('notices $RANDOM between double quotes, unless it is escaped', () => {
  expect(bashSyntaxIn('train --seed "$RANDOM"')).toContain('$RANDOM')
  expect(bashSyntaxIn('bash -c "echo \\$RANDOM"')).toEqual([])
})

function run([program = '', ...words]: readonly string[], PATH = process.env['PATH']): unknown[] {
  const { status, stdout, stderr } = spawnSync(program, words, { env: { PATH }, encoding: 'utf8' })
  return [status, stdout, stderr]
}

test('a command line runs under bash, without arguments', () => {
  expect(run(shellCommand('echo a &>/dev/null; echo -e {1..3} $#; exit 3'))).toEqual([3, '1 2 3 0\n', ''])
})

test('without bash, sh runs a command line unless it has bash syntax', () => {
  expect(run(shellCommand('echo "a &> b"'), '/absent')).toEqual([0, 'a &> b\n', ''])
  expect(run(shellCommand('echo {1..3}'), '/absent')).toEqual([
    127,
    '',
    expect.stringContaining('bash syntax ({A..B})'),
  ])
})

test('`sh -c` becomes bash only for bash syntax', () => {
  expect(run(withBashIfNeeded(['sh', '-ec', 'echo {1..2} "$0" "$1"', 'a', 'b']))).toEqual([0, '1 2 a b\n', ''])
  expect(withBashIfNeeded(['sh', '-c', 'echo a'])).toEqual(['sh', '-c', 'echo a'])
})
