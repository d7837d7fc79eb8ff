"""A pair that accepts "failoverctl settings"."""
from lab import Lab

OPTION = "    service_settings = true\n"


class SettingsLab(Lab):
    def database(self, node):
        return super().database(node).replace("{\n", "{\n" + OPTION, 1)
