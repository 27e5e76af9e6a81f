/** The cycles within which a grid must be connected again after a mass failure or partition. */
export const RECOVERY_CYCLES = 20
