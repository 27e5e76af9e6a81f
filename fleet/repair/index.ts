export { ruleFieldsSchema, ruleProblems, rulesSchema, type RuleEntry } from './rule-schema.ts'
