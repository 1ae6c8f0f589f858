"""A deterministic simulation of whole seasons. Run it with `make simulate SEEDS=0:300`.

A seed gives an orchard (`orchard`), and crews with a random subset of `Behavior` (`crews`). They
drive the real walk, import, store, sync and forecast. Only the camera, the decoder, the networks
and the clock are stand-ins (`equipment`). `checks` compares the result with what hung on the trees.
"""
