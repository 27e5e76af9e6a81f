export { RegistrationTable } from './registration-table.ts'
export { guestsWire, type GuestsMessage } from './messages.ts'
export {
  SecureSampling,
  type SecureSamplingDependencies,
  type SecureSamplingEvent,
  type SecureSamplingState,
  type SecureSamplingTimer,
  type HomeCell,
} from './secure-sampling.ts'
export { SECURE_SAMPLING_DEFAULTS, type SecureSamplingOptions } from './options.ts'
export type { Slice } from './slice.ts'
export { registrationKey, Terms } from './terms.ts'
export { VerifiedRegistration, signRegistration, type Registration } from './registration.ts'
