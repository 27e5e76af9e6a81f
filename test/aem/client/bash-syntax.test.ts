import { expect, test } from 'vitest'
import { bashSyntaxNote } from '../../../aem/client/bash-syntax.ts'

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
  expect(bashSyntaxNote(code)).toContain(`\`${name}\``)
})

test.each([
  'train >log 2>&1 & wait; echo a >&2; a &&>b',
  `bash -c 'a &> b; source c' "[[ {1..3} <(" \\&>d`,
  'cp source target # a |& b',
  "python <<'E'\nx=(1,2)\nsource = {1,2}\nE",
  'echo $((1<(2))) ${a:-b,c} ${a%/*} ${#a} {} {/.} {name}; { a; b; }',
  "ls [[:alpha:]]*; grep 'a$' b; letter; ((a); b)",
])('accepts %j', (code) => {
  expect(bashSyntaxNote(code)).toBeUndefined()
})

test('notices $RANDOM between double quotes, unless it is escaped', () => {
  expect(bashSyntaxNote('train --seed "$RANDOM"')).toContain('$RANDOM')
  expect(bashSyntaxNote('bash -c "echo \\$RANDOM"')).toBeUndefined()
})
