export { OFFENCE_WEIGHTS, weightOf } from './offences.ts'
export { PeerScores, SCORE_DEFAULTS, type Ban, type ScoreOptions } from './peer-scores.ts'
