export { killGroup, type SensorOptions } from './sensor.ts'
export { Sensors, type SensorState } from './sensors.ts'
