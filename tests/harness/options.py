"""pytest.ini loads this before any conftest.py: until pytest knows --build, it takes the folder for a path of tests."""


def pytest_addoption(parser):
    parser.addoption("--build", default="build", metavar="FOLDER", help="where the programs are (default: build)")
