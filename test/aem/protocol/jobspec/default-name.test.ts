import { expect, test } from 'vitest'
import { readDescription } from '../../../../aem/protocol/index.ts'

test.each<[string | string[], string]>([
  ['./bin/fit --rate=2', 'fit'],
  ['runs/rate=2/fit', 'fit'],
  ['(cd a && fit)', 'cd'],
  ['env', 'env'],
  ['TOKEN=secret env true', 'true'],
  ['URL=https://host/secret B+=secret fit', 'fit'],
  ['A="a secret" B=\'a; secret\' C=a\\ secret fit', 'fit'],
  ['A=$(echo ")" secret) B=`echo secret` C=${D:-a secret} E=(a secret) fit', 'fit'],
  ['A="it\'s $(echo "a secret")" \\\n  fit', 'fit'],
  ['A=secret\nfit', 'fit'],
  ['(A=secret fit)', 'fit'],
  ['cd;A=secret fit', 'cd'],
  ['export A=secret B && declare -x C=secret; fit', 'fit'],
  ['/usr/bin/env -i -u B "A=a secret" fit', 'fit'],
  [['env', 'A=a/secret', 'fit'], 'fit'],
  [['A=secret', 'fit'], 'fit'],
  ['A=secret', 'job'],
  ['A="a secret', 'job'],
])('%j is named %s', (run, name) => expect(readDescription({ run }).name).toBe(name))
