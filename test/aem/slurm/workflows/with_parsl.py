import parsl
from parsl.executors import HighThroughputExecutor
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider


@parsl.python_app
def double(number):
    return 2 * number


if __name__ == "__main__":
    provider = SlurmProvider(launcher=SrunLauncher(), max_blocks=1, cmd_timeout=120)
    executor = HighThroughputExecutor(address="127.0.0.1", max_workers_per_node=1, provider=provider)
    with parsl.load(parsl.Config(executors=[executor], usage_tracking=0, strategy_period=1)):
        print(double(double(3)).result(), [status.state.name for status in provider.status(list(provider.resources))])
