export { Children } from './child.ts'
export { Countdown } from './countdown.ts'
export {
  type Experiment,
  experimentOf,
  experimentText,
  isExperimentFile,
  isReproduced,
  readExperiment,
  reproductionWarnings,
} from './experiment.ts'
export { forecastOf, forecastText } from './forecast.ts'
export { GridSweep } from './grid.ts'
export { inputsOf, RunKeys } from './inputs.ts'
export { type Capacity, runInChild, runPool, WORKER_COMMAND } from './local.ts'
export { type Outcome, outcomeLine, parseOutcome, PHASE_MARKER, type Result, type Run } from './outcome.ts'
export { axisText, pointsOf, pointText, readAxes, RUN_COUNT_MAX, splitAxis, type Sweep, type Task } from './plan.ts'
export { ResultStore } from './store.ts'
export { meansCsv, runsCsv, summarise, type Summary } from './summary.ts'
export { sweepOutline } from './sweep-outline.ts'
