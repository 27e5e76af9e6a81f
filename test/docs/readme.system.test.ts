import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CronMachine } from '../support/mock-cron.ts'
import { whyUnavailable } from '../support/test-cluster.ts'

const LINES_COUNT_MAX = 18
const README = readFileSync(join(import.meta.dirname, '../../README.md'), 'utf8')

test.skipIf(whyUnavailable(['unshare', 'git', 'python3']))(
  `the README's path to a first result prints at most ${LINES_COUNT_MAX} lines`,
  async () => {
    const [first, second] = [new CronMachine({ ROOST_NAME: 'm1' }), new CronMachine({ ROOST_NAME: 'm2' })]
    for (const machine of [first, second]) onTestFinished(() => machine.end())
    const cwd = join(first.home, 'project')
    mkdirSync(cwd)
    execFileSync('git', ['init', '--quiet'], { cwd })
    writeFileSync(join(cwd, 'model.py'), 'weights = "42"\n')
    writeFileSync(join(cwd, 'train.py'), 'import model\nopen("weights.txt", "w").write(model.weights)\n')

    const path = /^## Join machines[^]*?^roost run .*/m.exec(README)![0]
    const commands = [...path.matchAll(/^roost (.*?)(?: +#.*)?$/gm)].map(([, line]) => line!)
    expect(commands.map((line) => line.split(' ')[0]).join(' ')).toBe('up invite join service find ui run')
    let printed = ''
    for (const line of commands) {
      const typed = line.replace('roost1-...', /roost1-\S+/.exec(printed)?.[0] ?? '')
      const words = typed.match(/'[^']*'|\S+/g)!.map((word) => word.replaceAll("'", ''))
      // The test must not change its host, so it counts what setup prints if there is nothing to do.
      if (words[0] === 'service') {
        for (const machine of [first, second]) {
          const { stdout, stderr } = await machine.run(...words, '--dry-run')
          printed += stdout.replace(/(?<=\n)[^]*/, '') + stderr
        }
        continue
      }
      const { status, stdout, stderr } = await (words[0] === 'join' ? second : first).runWith({ cwd }, ...words)
      expect(status, stderr).toBe(0)
      printed += stdout + stderr
      if (words[0] === 'join') await first.untilAlive(2)
    }
    expect(readFileSync(join(cwd, 'weights.txt'), 'utf8')).toBe('42')
    expect(printed.trimEnd().split('\n').length, printed).toBeLessThanOrEqual(LINES_COUNT_MAX)
    expect(printed).not.toMatch(/\/ip4\/|replica|unit 0|\.git\//)
  },
  180_000,
)
