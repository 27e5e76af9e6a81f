import type { RuleDefinition } from './changes.ts'

const MINUTE_MS = 60_000

/** The values that a new rule has unless they are given. */
export const RULE_DEFAULTS = { on: 'machine', forMs: 0, cooldownMs: 10 * MINUTE_MS, severity: 'warning' } as const

const common = { ...RULE_DEFAULTS, createdAtMs: 0 }

/** The rules that every grid has until an admin changes them. */
export const BUILT_IN_RULES: ReadonlyMap<string, RuleDefinition> = new Map(
  Object.entries<RuleDefinition>({
    'machine-gone': {
      ...common,
      when: 'State == "dead"',
      forMs: 10 * MINUTE_MS,
      severity: 'critical',
      summary: 'the machine is gone',
    },
    'disk-full': {
      ...common,
      when: 'FreeDisk < 0.1 * Disk',
      clear: 'FreeDisk > 0.15 * Disk',
      forMs: MINUTE_MS,
      cooldownMs: 60 * MINUTE_MS,
      summary: 'the disk is nearly full',
    },
    'volume-copies': {
      ...common,
      on: 'volume',
      when: '!Available || Copies < WantedCopies',
      forMs: 5 * MINUTE_MS,
      summary: 'the volume lacks copies',
    },
    'volume-damaged': {
      ...common,
      on: 'volume',
      when: 'DamagedFiles > 0',
      severity: 'critical',
      summary: 'files are damaged; `roost fs health` lists them',
    },
  }),
)

/** Returns a rule's id. It includes the owner, so that two members who pick one name never overwrite each other. */
export function ruleIdOf(name: string, owner: string): string {
  return BUILT_IN_RULES.has(name) ? name : `${owner}/${name}`
}
