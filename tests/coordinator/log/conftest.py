# SPDX-License-Identifier: Apache-2.0
from tests.stage.desk import desk as desk
