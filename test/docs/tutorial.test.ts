import { expect, test } from 'vitest'
import { parseSteps, replaceOutput, runSteps } from '../../scripts/docs/tutorial.ts'

const block = (lines: string): string => `Some text.\n\n\`\`\`console\n${lines}\n\`\`\`\n`

test('replaces stale output, keeping shell state between blocks', () => {
  const page = block('$ word=new\nstale') + block('$ cat <<END >&2\n> $word\n> END\nstale\n$ printf last')
  expect(replaceOutput(page, runSteps(parseSteps(page)))).toBe(
    block('$ word=new') + block('$ cat <<END >&2\n> $word\n> END\nnew\n$ printf last\nlast'),
  )
})

test.each(['false', 'false && true', 'false | cat'])('stops at `%s` and names it', (command) => {
  expect(() => runSteps(parseSteps(block(`$ true\n$ ${command}\n$ true`)))).toThrow(`\`${command}\` failed`)
})
